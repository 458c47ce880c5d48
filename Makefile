# `make` alone prints what there is. Nothing here needs root.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Tools have modules of their own, so that they decide no version of the service's.
BUF  := go tool -modfile=proto/tools/go.mod buf
LINT := go tool -modfile=.tools/go.mod golangci-lint
# It fails on a document that is not OpenAPI 3.
OPENAPI := go -C proto/tools tool validate
# It bundles the browser client.
BUNDLE := go tool -modfile=proto/tools/go.mod esbuild deploy/web/src/index.ts --bundle --minify --format=esm --target=es2022 \
	--log-level=warning --banner:js='// Likewise, Apache-2.0. Generated from deploy/web by make generate. Do not edit.'
SCRIPT := regions/gateway/web/likewise.js

# What `make breaking` compares the protocol with.
AGAINST ?= .git\#branch=main

# The database of `make demo` and `make test`: postgres, or cockroach, of which the
# program must be on the PATH or named by COCKROACH_BINARY. Nothing downloads it.
DB ?= postgres
ifeq ($(filter $(DB),postgres cockroach),)
$(error DB: want postgres or cockroach, have "$(DB)")
endif

# Arguments of `make demo`: make demo ARGS="--headless --duration 20s --json -"
ARGS ?=

.PHONY: help
help: ## Print this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## Build ./bin/likewise
	@echo "building likewise; the first time takes some minutes"
	go build -o bin/likewise ./cmd/likewise

.PHONY: demo
demo: build ## Run three regions on a real database; stop with Ctrl-C (ARGS="…" DB=cockroach)
	@exec ./bin/likewise demo $(if $(filter cockroach,$(DB)),--db cockroach) $(ARGS)

# The tests that go through storagetest or e2e and so run on either database.
EITHER_DATABASE := ./storage ./storage/storagetest ./e2e ./e2e/fault

# The tests that send what CockroachDB alone is sent, to an emulation of it, and
# those of what its answers mean: whole files. "make test" leaves them to
# "make cover-dialect", so a test of PostgreSQL belongs in another file.
EMULATED = $(shell sed -n 's/^func \(Test[A-Za-z0-9]*\).*/\1/p' $$(grep -l onCockroach storage/*_test.go) storage/dialect_cockroach_test.go storage/classify_test.go | paste -sd'|' -)

.PHONY: test
test: test-$(DB) ## Run the tests on a real database: PostgreSQL, or CockroachDB (DB=cockroach)

.PHONY: testsummary
testsummary:
	go build -o bin/testsummary ./e2e/testsummary

.PHONY: test-cockroach
test-cockroach: testsummary
	@bin/testsummary 'on CockroachDB' -- go run ./deploy/local/cockroach/with go test -json -race -count=1 -p 1 -timeout 90m $(EITHER_DATABASE)

LONG := ./e2e/standby ./e2e/world ./e2e/program ./e2e/fault/... ./deploy/local/postgres ./deploy/local/cluster
# The short form of the fault suite, which times what it sees.
SHORT := ./e2e/run
# Short runs of each benchmark.
BENCHES := ./cmd/likewise/internal/bench
# The packages that drive processes, whose binary has no race detector: it would
# watch the clients alone.
PROCESSES := ./e2e/... ./deploy/... ./cmd/likewise $(BENCHES)

# -p 3: many packages wait more than they compute.
.PHONY: test-postgres
test-postgres: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
test-postgres: build testsummary
	@bin/testsummary 'not included: make test-environments test-long test-negative test-bench cover-dialect' \
		-- go test -json -count=1 -p 3 -skip '^($(EMULATED))$$' $$(go list ./... | grep -vxFf <(go list $(LONG) $(SHORT) $(BENCHES))) \
		-- go test -json -count=1 $(SHORT) \
		-- go -C proto/tools test -json -count=1 ./...

.PHONY: test-long
test-long: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
test-long: build ## Run the tests that make test leaves out: of standbys under traffic, of worlds that can be broken and what breaks them, of wrong clocks, of what starts databases and nodes
	go test -count=1 $(LONG)

.PHONY: test-bench
test-bench: bench-once ## Run every benchmark for a moment, and check what it says
	go test -count=1 $(BENCHES)

.PHONY: bench-once
bench-once: ## Run the benchmarks of single pieces once, to see that they run
	go test -run '^$$' -bench . -benchtime 1x ./storage ./regions ./cmd/likewise/internal/load

.PHONY: test-race
test-race: ## Run the tests that run in their own process with the race detector
	go test -race -count=1 -p 3 -skip '^($(EMULATED))$$' $$(go list ./... | grep -vxFf <(go list $(PROCESSES)))

.PHONY: test-environments
test-environments: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
test-environments: build test-clients ## Test behind PgBouncer, nginx and HAProxy, after restores, and on PostgreSQL 12, 15 and 18; installs missing programs
	e2e/environments/with-programs go test -count=1 -p 1 -parallel 4 -tags environments ./e2e/environments/...
	e2e/environments/with-programs $(MAKE) -j 3 test-storage-12 test-storage-15 test-storage-18

# The first command compiles buf, unless Go's cache has it. No test compiles it.
.PHONY: test-clients
test-clients: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
test-clients: build ## Call nodes with curl and buf curl; a part of test-environments
	$(BUF) --version
	LIKEWISE_BUF=$$(go tool -modfile=proto/tools/go.mod -n buf) go test -count=1 -tags environments -run 'TestEveryCaller|TestDemoPrinted' ./e2e

test-storage-%:
	LIKEWISE_POSTGRES_BIN=$${LIKEWISE_POSTGRES_$*_BIN} go test -count=1 -skip '^($(EMULATED))$$' ./storage

# The negative controls on real nodes, which end with a table.
NEGATIVE := ./e2e/negative

.PHONY: test-negative
test-negative: ## Switch each guard off, see that its test notices, and print who noticed and when
	@packages=$$(grep -rl --include='*_test.go' '^//go:build unguarded' cmd regions routing storage deploy e2e \
		| xargs -rn1 dirname | sort -u | sed 's|^|./|' | grep -vxF $(NEGATIVE)); \
	test -n "$$packages" || { echo "no negative control found: each guard needs one" >&2; exit 1; }; \
	echo go test -count=1 -tags unguarded -run Negative $$packages; \
	go test -count=1 -tags unguarded -run Negative $$packages \
		| awk '{ print } /no tests to run/ { missing = 1 } END { exit missing }'; \
	echo go test -count=1 -tags unguarded -run Negative -v $(NEGATIVE); \
	go test -count=1 -tags unguarded -run Negative -v $(NEGATIVE) | grep -v '^=== ' # alone, since it measures

# What `make e2e` and `make soak` do: make e2e SEED=7 SCENARIO='kill*'
SEED ?=
SCENARIO ?=
COUNTING ?=
DURATION ?= 10m
REPEAT = $(if $(SEED),--seed $(SEED)) $(if $(SCENARIO),--scenario '$(SCENARIO)') $(if $(COUNTING),--counting $(COUNTING))

.PHONY: e2e
e2e: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
e2e: build ## Break regions in every way there is, and check every promise (SEED= SCENARIO= COUNTING=async); root, or a user who may make namespaces
	go build -o bin/e2e ./e2e/run
	@exec ./bin/e2e run $(REPEAT)

.PHONY: soak
soak: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
soak: build ## Break regions at random for a while, and check every promise (DURATION= SEED= SCENARIO= COUNTING=async)
	go build -o bin/e2e ./e2e/run
	@exec ./bin/e2e soak --duration $(DURATION) $(REPEAT)

JOBS ?= ./storage/projection ./storage/reconcile ./storage/retention

.PHONY: soak-jobs
soak-jobs: ## Test the background jobs at full size, and measure whether they disturb writes (JOBS=)
	LIKEWISE_FULL_SIZE=1 go test -count=1 -p 1 -v -timeout 90m -bench . -benchtime 1x $(JOBS)

.PHONY: test-unit
test-unit: ## Run the tests that need nothing beside Go, in a minute
	go test ./routing ./regions ./proto/... ./e2e/check ./e2e/traffic ./e2e/verify ./deploy/local/{wan,certs,process,cockroach} ./cmd/likewise/internal/{demo,load}
	go test -run 'Transition|Fold|Classify' ./storage

.PHONY: cover-dialect
cover-dialect: ## Fail unless tests on the emulated CockroachDB run the whole of its dialect and of classify
	@profile=$$(mktemp); trap 'rm -f "$$profile"' EXIT; \
	go test -count=1 -coverprofile="$$profile" -coverpkg=likewise/storage -run '^($(EMULATED))$$' ./storage; \
	awk -f storage/storagetest/cockroach/coverage.awk "$$profile"

.PHONY: check-deploy
check-deploy: export LIKEWISE_BINARY := $(CURDIR)/bin/likewise
check-deploy: build ## Fail if what is in deploy/ names a flag, a metric or a resource that is not there
	go -C deploy/tools test -count=1 ./...

.PHONY: bench
bench: ## Measure what a call costs the server in each protocol (BENCHMARKS.md)
	go test -run '^$$' -bench Protocols -benchtime 1s ./e2e

.PHONY: generate
generate: ## Generate code and OpenAPI from proto/, and likewise.js from deploy/web
	$(BUF) generate
	$(BUNDLE) --outfile=$(SCRIPT)

.PHONY: web-package
web-package: ## Pack the browser client as an npm tarball in ./bin; needs npm
	mkdir -p bin
	cd deploy/web && npm pack --ignore-scripts=false --pack-destination ../../bin

.PHONY: checkgenerate
checkgenerate: ## Fail if the generated code is not what proto/ and deploy/web give
	@$(BUNDLE) | cmp - $(SCRIPT) || { echo "$(SCRIPT) is not current: run make generate" >&2; exit 1; }
	@fresh=$$(mktemp -d); trap 'rm -rf "$$fresh"' EXIT; \
	$(BUF) generate -o "$$fresh"; \
	{ diff -r -x '*.proto' "$$fresh/proto/likewise" proto/likewise && diff -r -x '*.go' "$$fresh/proto/openapi" proto/openapi; } \
		|| { echo "generated code is not current: run make generate" >&2; exit 1; }

.PHONY: lint
lint: ## Check the rules of .golangci.yaml and buf.yaml, and the OpenAPI document
	$(BUF) lint
	$(BUF) format --diff --exit-code --path proto/likewise
	$(OPENAPI) ../openapi/openapi.yaml
	$(OPENAPI) ../openapi/openapi.json
	$(LINT) run
	$(LINT) run --build-tags unguarded,environments
	cd proto/tools && go tool -modfile=../../.tools/go.mod golangci-lint run
	go -C deploy/tools vet ./... # hundreds of packages of others, which the tests build as well

.PHONY: breaking
breaking: ## Fail if proto/ breaks callers of main (AGAINST=…)
	$(BUF) breaking --against '$(AGAINST)'

.PHONY: fmt
fmt: ## Format Go and protobuf
	$(LINT) fmt
	$(BUF) format --write --path proto/likewise

.PHONY: clean
clean: ## Remove what was built
	rm -rf bin
