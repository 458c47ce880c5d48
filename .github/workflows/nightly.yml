# The checks that take too long for every change.
name: nightly
on:
  schedule: [{cron: "47 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [test RACE=1, test-environments, test-release, test-faults, test-faults COUNTING=async, soak DURATION=30m]
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {persist-credentials: false}
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version-file: go.mod, cache-dependency-path: "**/go.sum"}
      - name: Install micromamba, which fetches goreleaser and the PostgreSQL versions
        if: matrix.target == 'test-environments' || matrix.target == 'test-release'
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/micromamba" --override-channels -c conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin/micromamba
      - run: sudo env "PATH=$PATH" "HOME=$HOME" GOFLAGS=-buildvcs=false make ${{ matrix.target }}
