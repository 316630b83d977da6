# TypeScript and tsup stay at their majors, whose successors do not run on Node.js 20.
version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/bench", "/examples", "/site", "/tests", "/tests/package"]
    schedule:
      interval: monthly
    groups:
      all:
        patterns: ["*"]
    ignore:
      - dependency-name: typescript
        update-types: [version-update:semver-major]
      - dependency-name: tsup
        update-types: [version-update:semver-major]
      - dependency-name: testcontainers
        update-types: [version-update:semver-major]
  - package-ecosystem: github-actions
    directory: "/"
    schedule:
      interval: monthly
