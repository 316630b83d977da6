# Tests the sources on Node.js 26, and the packed package also on Node.js 26.0, Bun and Deno.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # At night, and before a release.
  workflow_call:
    inputs:
      all-cases:
        description: Also run the tests that take too long for every push.
        type: boolean

permissions:
  contents: read

env:
  DLOCK_TEST_REQUIRE_SERVERS: 1
  # This also gives the property tests a new seed. To repeat a run, set the DLOCK_FUZZ_SEED that the log shows.
  DLOCK_ALL_CASES: ${{ inputs.all-cases && '1' || '' }}

jobs:
  static:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci --ignore-scripts
      - run: .ci/prepare
      - run: .ci/static

  test:
    name: ${{ matrix.redis }}
    runs-on: ubuntu-24.04 # later images have no conda
    timeout-minutes: ${{ inputs.all-cases && 90 || 45 }}
    strategy:
      fail-fast: false
      matrix:
        # Clusters, replicas, Sentinel and TLS use Redis in both jobs.
        redis: ["redis:7", "valkey/valkey:8"]
    env:
      DLOCK_TEST_REDIS_IMAGE: ${{ matrix.redis }}
      DLOCK_TEST_MEMCACHED_IMAGE: memcached:1.6
    steps:
      - uses: actions/checkout@v7
        with:
          # The sources of the released versions, which the tests try beside today's, are in the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci --ignore-scripts
      - uses: ./.github/actions/servers
      - run: docker pull --quiet "$DLOCK_TEST_REDIS_IMAGE"
      - run: docker pull --quiet "$DLOCK_TEST_MEMCACHED_IMAGE"
      - run: npm test
        env:
          DLOCK_TEST_SERVERS: docker
      - run: .ci/prepare
      - run: .ci/checks
        if: matrix.redis == 'redis:7'
        env:
          DLOCK_TEST_SERVERS: local
      - run: npm run test:integration stores/redis
        if: matrix.redis != 'redis:7'
        env:
          DLOCK_TEST_SERVERS: docker

  mysql:
    name: ${{ matrix.image }}
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        image: ["mysql:8.0", "mysql:8.4", "mysql:9", "mariadb:10.6", "mariadb:11"]
    env:
      DLOCK_TEST_SERVERS: docker
      DLOCK_TEST_MYSQL_IMAGE: ${{ matrix.image }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci --ignore-scripts
      - run: docker pull --quiet "$DLOCK_TEST_MYSQL_IMAGE"
      - run: npm run test:integration stores/mysql

  coverage:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci --ignore-scripts
      - run: npm run test:unit -- --experimental-test-coverage '--test-coverage-include=src/**'
