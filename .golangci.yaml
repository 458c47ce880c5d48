# The house rules that a machine can hold. Each exclusion carries its reason.
version: "2"

linters:
  default: none
  enable:
    # What is surely wrong.
    - bodyclose
    - durationcheck
    - errcheck
    - gosec
    - govet
    - ineffassign
    - nilerr
    - reassign
    - staticcheck
    - unused
    - wastedassign
    # Structure: who may import what, no hidden state.
    - depguard
    - forbidigo
    - gochecknoglobals
    - gochecknoinits
    - gomoddirectives
    # Contexts and errors.
    - containedctx
    - errname
    - errorlint
    - fatcontext
    - forcetypeassert
    - noctx
    # Reading.
    - copyloopvar
    - funlen
    - intrange
    - misspell
    - modernize
    - nakedret
    - nolintlint
    - predeclared
    - recvcheck
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    # Metrics and tests.
    - promlinter
    - testifylint
    - thelper
    - usetesting

  settings:
    gomoddirectives:
      replace-local: true # e2e/compare uses the main module of the same checkout
    depguard:
      rules:
        # Imports go one way: cmd → regions → {routing, storage}.
        routing:
          files: ["**/routing/**"]
          list-mode: lax
          allow: [likewise/storage/failurelog] # the lowest package: it imports nothing of ours
          deny:
            - { pkg: likewise/cmd, desc: imports go cmd → regions → routing and storage }
            - { pkg: likewise/regions, desc: imports go cmd → regions → routing and storage }
            - { pkg: likewise/storage, desc: routing and storage do not know each other }
            - { pkg: likewise/proto, desc: protobuf stops in regions }
            - { pkg: google.golang.org/grpc, desc: RPC stops in regions }
        storage:
          files: ["**/storage/**"]
          deny:
            - { pkg: likewise/cmd, desc: imports go cmd → regions → routing and storage }
            - { pkg: likewise/regions, desc: imports go cmd → regions → routing and storage }
            - { pkg: likewise/routing, desc: routing and storage do not know each other }
            - { pkg: likewise/proto, desc: protobuf stops in regions }
            - { pkg: google.golang.org/grpc, desc: RPC stops in regions }
        regions:
          files: ["**/regions/**"]
          deny:
            - { pkg: likewise/cmd, desc: imports go cmd → regions → routing and storage }
        # Commands share code only through cli. Only the demo and the Lab may use another command's package.
        cmd-commands:
          files: ["**/cmd/likewise/internal/**", "!**/cmd/likewise/internal/{demo,lab}/**", "!$test"]
          list-mode: lax
          allow: [likewise/cmd/likewise/internal/cli, likewise/cmd/likewise/internal/relay] # changes uses the relay's reader
          deny: [{ pkg: likewise/cmd, desc: "move the shared code to internal/cli" }]
        # Each package of storage imports the contract, and only packages below itself.
        storage-contract:
          files: ["**/storage/*.go", "**/storage/failurelog/*.go", "**/storage/guard/*.go", "!$test"]
          list-mode: lax
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-pgsession:
          files: ["**/storage/internal/pgsession/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/guard]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-sqldb:
          files: ["**/storage/sqldb/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/guard, likewise/storage/internal/pgsession]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-parts:
          files: ["**/storage/internal/txn/*.go", "**/storage/internal/counts/*.go", "**/storage/schema/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/internal/pgsession, likewise/storage/guard, likewise/storage/sqldb]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-jobs:
          files: ["**/storage/groupcommit/*.go", "**/storage/projection/*.go", "**/storage/reconcile/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/guard, likewise/storage/sqldb, likewise/storage/internal/txn]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-store:
          files: ["**/storage/sqlstore/*.go", "**/storage/statements/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/internal/pgsession, likewise/storage/guard, likewise/storage/internal/counts, likewise/storage/groupcommit, likewise/storage/schema, likewise/storage/sqldb, likewise/storage/internal/txn]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        storage-features:
          files: ["**/storage/changes/*.go", "**/storage/erasure/*.go", "**/storage/moderation/*.go", "**/storage/retention/*.go", "**/storage/transfer/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/erasure, likewise/storage/guard, likewise/storage/sqldb, likewise/storage/sqlstore]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        regions-storage:
          files: ["**/regions/**", "!$test"]
          list-mode: lax
          allow: [likewise/storage/failurelog, likewise/storage/changes, likewise/storage/erasure, likewise/storage/guard, likewise/storage/moderation, likewise/storage/reconcile, likewise/storage/sqlstore]
          deny: [{ pkg: likewise/storage/, desc: "imports go down: see storage/doc.go" }]
        # Each package of regions imports only packages of lower rows.
        regions-row-1:
          files: ["**/regions/auth/*.go", "**/regions/console/*.go", "**/regions/limits/*.go", "**/regions/status/*.go", "**/regions/tlsreload/*.go", "**/regions/verify/*.go", "**/regions/web/*.go", "**/regions/internal/countcache/*.go", "**/regions/internal/graceful/*.go", "**/regions/internal/guard/*.go", "**/regions/internal/testkit/*.go", "**/regions/internal/watch/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/regions/internal/guard]
          deny: [{ pkg: likewise/regions, desc: "imports go down: see regions/doc.go" }]
        regions-row-2:
          files: ["**/regions/internal/rpc/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/regions/internal/guard, likewise/regions/auth, likewise/regions/limits, likewise/regions/internal/countcache, likewise/regions/internal/watch]
          deny: [{ pkg: likewise/regions, desc: "imports go down: see regions/doc.go" }]
        regions-rows-3-and-4:
          files: ["**/regions/internal/api/*.go", "**/regions/internal/gateway/*.go", "**/regions/internal/inflight/*.go", "**/regions/internal/peer/*.go", "!$test"]
          list-mode: lax
          allow: [likewise/regions/internal/guard, likewise/regions/auth, likewise/regions/limits, likewise/regions/internal/countcache, likewise/regions/internal/watch, likewise/regions/internal/rpc, likewise/regions/status, likewise/regions/tlsreload, likewise/regions/web]
          deny: [{ pkg: likewise/regions, desc: "imports go down: see regions/doc.go" }]
        routing-pure:
          files: ["**/routing/*.go"]
          deny: [{ pkg: likewise/routing/, desc: "routing is pure, and membership imports it" }]
        # Each library has one home.
        connect:
          files: ["$all", "!**/cmd/**", "!**/deploy/local/workload/**", "!**/e2e/**", "!**/proto/**", "!**/regions/**"]
          deny:
            - { pkg: connectrpc.com, desc: only regions and the clients of the API import Connect }
        flags:
          files: ["$all", "!**/cmd/**", "!**/e2e/compare/**", "!**/e2e/harness/fixedseed/**"]
          deny:
            - { pkg: flag, desc: flags and environment are read in cmd only }
            - { pkg: github.com/alecthomas/kong, desc: flags and environment are read in cmd only }
        memberlist:
          files: ["$all", "!**/routing/membership/memberlist.go", "!**/routing/membership/*_test.go"]
          deny:
            - { pkg: github.com/hashicorp/memberlist, desc: only routing/membership/memberlist.go imports memberlist }
        pgx:
          files: ["$all", "!**/cmd/likewise/script_test.go", "!**/cmd/likewise/internal/lab/naive/**", "!**/deploy/local/**", "!**/e2e/**", "!**/storage/**"]
          deny:
            - { pkg: github.com/jackc/pgx, desc: SQL is known in storage only }
            - { pkg: github.com/cockroachdb/cockroach-go, desc: SQL is known in storage only }
            - { pkg: database/sql, desc: SQL is known in storage only }
        # The binary imports nothing from e2e, and no other test helper.
        binary:
          files: ["$all", "!$test", "!**/e2e/**", "!**/regions/internal/testkit/**", "!**/storage/storagetest/**"]
          deny:
            - { pkg: testing, desc: no test helper in the binary }
            - { pkg: github.com/anishathalye/porcupine, desc: no test helper in the binary }
            - { pkg: github.com/stretchr/testify, desc: no test helper in the binary }
            - { pkg: go.uber.org/goleak, desc: no test helper in the binary }
            - { pkg: pgregory.net/rapid, desc: no test helper in the binary }
            - { pkg: likewise/e2e, desc: no test helper in the binary }
            - { pkg: likewise/regions/internal/testkit, desc: no test helper in the binary }
            - { pkg: likewise/storage/storagetest, desc: no test helper in the binary }
        deploy:
          files: ["$all", "!$test", "!**/cmd/likewise/internal/{demo,lab}/**", "!**/cmd/likewise/internal/{cli,server}/data.go", "!**/e2e/**", "!**/deploy/**", "!**/storage/storagetest/**"]
          deny:
            - { pkg: likewise/deploy, desc: "only the demo, the Lab, --data and tests start a deployment" }
        # One way to do a thing.
        choices:
          # memberlist and http.Server accept only a *log.Logger.
          files: ["$all", "!**/routing/membership/memberlist.go", "!**/regions/internal/peer/main_test.go"]
          deny:
            - { pkg: log$, desc: take a *zap.Logger }
            - { pkg: log/slog, desc: take a *zap.Logger }
            - { pkg: math/rand$, desc: use math/rand/v2 }
            - { pkg: github.com/pkg/errors, desc: use errors and fmt.Errorf }

    errcheck:
      exclude-functions:
        # A failed write to a terminal cannot be reported.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Closing what was only read loses nothing; what was written is closed and checked by hand.
        - (*os.File).Close
        - (*os.Root).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net.conn).Close
        # Cleaning up is best effort.
        - os.Remove
        - os.RemoveAll
        # It reports only that the transaction has ended already.
        - (github.com/jackc/pgx/v5.Tx).Rollback

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: "wait for a context, a channel or a condition; in tests use testing/synctest or wait.Until"
        - pattern: ^(require|assert)\.(Eventually|Never)
          msg: "use wait.Until, and order events instead of waiting for a time"
        - pattern: ^fmt\.Print(f|ln)?$
          msg: write to the io.Writer or *zap.Logger that was passed in
        - pattern: ^print(ln)?$
          msg: write to the io.Writer or *zap.Logger that was passed in
        - pattern: ^context\.(Background|TODO)$
          msg: take a context from the caller; cleanup uses context.WithoutCancel
        - pattern: ^panic$
          msg: "return an error; panic only for a broken invariant of our own, with a nolint that names it"
        - pattern: ^os\.Exit$
          msg: return an error to main
        - pattern: ^prometheus\.(MustRegister|Register|DefaultRegisterer|DefaultGatherer)$
          msg: take a prometheus.Registerer
        - pattern: ^http\.(DefaultClient|DefaultServeMux|Get|Post|PostForm|Head|Handle|HandleFunc|ListenAndServe)$
          msg: "no shared client, no deadline-less call"

    funlen:
      lines: 80
      statements: -1
      ignore-comments: true

    gosec:
      excludes:
        # errcheck does this.
        - G104
        # Programs and files are named by the operator, whose rights the process has anyway.
        - G204
        - G304

    govet:
      enable-all: true
      disable:
        # Field order is for the reader.
        - fieldalignment
        # `if err := …` inside a function that has an err reads better than a second name.
        - shadow

    nolintlint:
      require-explanation: true
      require-specific: true

    promlinter:
      strict: false

    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
          arguments: [preserve-scope]
        - name: error-naming
        - name: error-return
        - name: exported
        - name: flag-parameter
        - name: get-return
        - name: import-shadowing
        - name: indent-error-flow
          arguments: [preserve-scope]
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
          arguments: [preserve-scope]
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: use-any
        - name: var-declaration

    staticcheck:
      checks:
        - all
        # Not every name needs its initialism respelled: SetId in generated code.
        - -ST1003
        # Naming the embedded field may read better.
        - -QF1008
        # Validate names fields as they are spelled, "Listen: want host:port", and a list of characters may end in a stop.
        - -ST1005

    testifylint:
      enable-all: true

    thelper:
      # The body that synctest.Test takes is a test, not a helper.
      test: &helper { begin: false, first: true, name: true }
      benchmark: *helper
      fuzz: *helper
      # t is t, whether of a test or a benchmark.
      tb: { begin: false, first: true, name: false }

    usetesting:
      context-background: true
      context-todo: true
      os-temp-dir: true

  exclusions:
    generated: strict
    warn-unused: false # the two runs, with and without the tag unguarded, see different files
    rules:
      # These tests sleep in the fake time of testing/synctest.
      - path: ^(regions/.*|cmd/likewise/internal/server/limits|storage/sqlstore/sharedread_queue)_test\.go$
        linters: [forbidigo]
        text: time\.Sleep
      # main owns the exit code.
      - path: ^(cmd/likewise|e2e/compare)/main\.go$
        linters: [forbidigo]
        text: os\.Exit
      # These packages implement TestMain, and start servers that outlive a test.
      - path: ^(storage/storagetest|e2e/harness)/
        linters: [forbidigo]
        text: context\.Background|os\.Exit
      # Statements are constants that stand in files; a missing one must end the process at its start.
      - path: (^|/)sql\.go$
        linters: [gochecknoglobals, forbidigo]
        text: SQL is a global variable|use of `panic`
      # The switches of the negative controls. No shipped binary has this file.
      - path: unguarded\.go$
        linters: [gochecknoglobals]
      # TestMain has neither a context nor another way to end; usetesting watches the tests themselves.
      - path: _test\.go$
        linters: [forbidigo]
        text: context\.Background|os\.Exit
      # TestMain hands what it started to the tests through a variable, and a fake may panic when it is misused.
      - path: _test\.go$
        linters: [gochecknoglobals]
      - path: _test\.go$
        linters: [forbidigo]
        text: use of `panic`
      # Secrets, weak randomness and loose file modes in tests protect nothing.
      - path: _test\.go$
        linters: [gosec]
      # A scenario reads best in one piece.
      - path: (_test\.go$|^e2e/|^storage/storagetest/)
        linters: [funlen]
      # A test's local client speaks to a server that the test has started and will stop.
      - path: _test\.go$
        linters: [noctx, bodyclose]

formatters:
  enable:
    - gci
    - gofumpt
  settings:
    gci:
      sections: [standard, default, localmodule]
    gofumpt:
      module-path: likewise
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false

run:
  # make lint runs twice, one after the other, and may be run beside an editor's.
  allow-parallel-runners: true
