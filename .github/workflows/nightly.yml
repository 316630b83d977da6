# Runs that take too long for every push: all tests with DLOCK_ALL_CASES, which adds the nightly files of
# tests/support/suites.ts; workers under kills, stops and cuts on real servers; many runs of the simulation, and its
# search with more faults; the mutants that both must catch; and the stores with the latest clients.
name: Nightly

on:
  schedule:
    - cron: "23 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  DLOCK_TEST_REQUIRE_SERVERS: 1
  DLOCK_TEST_SERVERS: local

jobs:
  all-cases:
    uses: ./.github/workflows/ci.yml
    with:
      all-cases: true

  stress:
    name: ${{ matrix.what }}
    runs-on: ubuntu-24.04 # later images have no conda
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
          - what: weather
            run: npm run stress -- weather --seed ${{ github.run_number }}
          - what: simulation
            run: npm run stress -- simulation ${{ github.run_number }}
          - what: search on one server
            run: npm run stress -- search --deep --except quorum
          - what: search on a quorum
            run: npm run stress -- search --deep quorum
          - what: mutants
            run: npm run stress -- mutants
          - what: latest clients
            run: .ci/latest-clients
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests build released versions from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci --ignore-scripts
      - uses: ./.github/actions/servers
      - run: ${{ matrix.run }}
