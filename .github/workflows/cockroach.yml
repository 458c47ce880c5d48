# The tests and the demo on CockroachDB. This is the only place that fetches its
# program; read its licence before you run this for yourself. A leg that cannot have
# the program fails: it is never reported as passed.
name: cockroach
on:
  push: {branches: [main]}
  schedule: [{cron: "17 3 * * *"}]
  workflow_dispatch:
    inputs:
      version: {description: "release of CockroachDB, as vYY.R.PP", required: false}
permissions: {contents: read}
env:
  # The pinned release. A test checks that compose and Kubernetes deploy it.
  VERSION: ${{ inputs.version || 'v25.4.17' }}
jobs:
  tests:
    strategy:
      fail-fast: false
      matrix: {newer: ["", v26.2.7]} # the pinned release, and a newer major version that buffers writes until COMMIT
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {persist-credentials: false}
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version-file: go.mod, cache-dependency-path: "**/go.sum"}
      - uses: ./.github/actions/cockroach
        with: {version: "${{ matrix.newer || env.VERSION }}"}
      - run: make test DB=cockroach
      - run: LIKEWISE_FULL_SIZE=1 make test DB=cockroach PACKAGES="-v -run DeclaredRows ./storage/statements"

  # Nine nodes in three regions, with the delays between them.
  demo:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {persist-credentials: false}
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version-file: go.mod, cache-dependency-path: "**/go.sum"}
      - uses: ./.github/actions/cockroach
        with: {version: "${{ env.VERSION }}"}
      - run: make demo DB=cockroach ARGS="--cockroach-global --headless --duration 60s --json"
