# Runs that take too long for every push: workers under kills, stops and cuts on real servers, many runs of
# the simulation, and the mutants that it must catch.
name: Nightly

on:
  schedule:
    - cron: "23 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  DLOCK_TEST_REQUIRE_SERVERS: 1

jobs:
  nightly:
    name: ${{ matrix.what }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        include:
          - what: chaos
            run: npm run stress -- chaos
          - what: chaos, with mixed limits
            run: npm run stress -- chaos --together
          - what: crashes
            run: npm run stress -- crashes
          - what: soak
            run: npm run stress -- soak
          - what: simulation
            run: npm run stress -- simulation ${{ github.run_number }}
          - what: mutants
            run: npm run stress -- mutants
          - what: all unit cases
            run: DLOCK_ALL_CASES=1 npm run test:unit schedule
          - what: all cases
            run: DLOCK_ALL_CASES=1 npm run test:integration etcd/cluster file/steps mysql/record postgres/record
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: npm ci --ignore-scripts
      - uses: ./.github/actions/servers
      - run: ${{ matrix.run }}
