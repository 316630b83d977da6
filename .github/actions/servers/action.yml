name: Install servers
description: Installs the servers that the tests start without Docker. PostgreSQL comes with the runner.

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        sudo .ci/apt-install redis-server memcached nutcracker lua5.4 etcd-server pgbouncer mariadb-server
        "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mongodb" \
          --override-channels --channel conda-forge mongodb=8
        echo "DLOCK_TEST_MONGODB_PROGRAM=$RUNNER_TEMP/mongodb/bin/mongod" >> "$GITHUB_ENV"
