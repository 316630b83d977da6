# A tag such as v1.2.3 publishes that version to npm, with provenance, and without a secret: npm trusts this
# workflow (https://docs.npmjs.com/trusted-publishers), once the settings of the package name it.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    with:
      all-cases: true

  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          # The npm that it brings knows trusted publishing.
          node-version: 26
          registry-url: https://registry.npmjs.org
          cache: npm
      - run: .ci/releasable "$GITHUB_REF_NAME"
      # This also builds the package.
      - run: npm ci
      # A prerelease must not become what `npm install dlock-js` installs.
      - run: npm publish --ignore-scripts --access public --tag "${{ contains(github.ref_name, '-') && 'next' || 'latest' }}"
