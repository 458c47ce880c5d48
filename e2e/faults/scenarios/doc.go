// Package scenarios injects faults into a cluster of three regions under load, and checks that
// the invariants of Likewise hold. Each scenario is a subtest of TestScenarios:
//
//	go test -tags faults -timeout 30m -v ./e2e/faults/scenarios -run TestScenarios/region_kill
//
// The tests need Linux, PostgreSQL's programs, and the right to create namespaces.
// They run in their own network namespace, so no packet reaches a network of the machine.
//
// Environment variables:
//
//	LIKEWISE_SEED      repeats the random choices of an earlier run; the default is random
//	LIKEWISE_COUNTING  the counting mode, sync (default) or async
//	LIKEWISE_SOAK      the duration of TestSoak, which also needs the build tag soak
//
// Package [likewise/e2e/internal/runner] describes how a scenario is run, measured and verified.
package scenarios
