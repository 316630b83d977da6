version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/bench", "/examples", "/site", "/tests", "/tests/package"]
    schedule:
      interval: monthly
    groups:
      all:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: "/"
    schedule:
      interval: monthly
