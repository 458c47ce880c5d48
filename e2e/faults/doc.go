// Package faults injects one fault at an exact step into real nodes, and verifies the result.
//
// The faults are connection failures during a COMMIT, paused nodes, clients that disconnect, a split brain and a
// lagging standby. All nodes listen on the loopback interface. Faults that need network namespaces are tested in the
// subpackage "scenarios".
//
//	go test -tags faults ./e2e/faults
//
// With -short, the tests wait less, and a recovery that exceeds its time limit is logged instead of failing the test.
//
// # Negative controls
//
// A negative control proves that the checkers can detect a bug. A guard is a safeguard in the node, such
// as a lock, that a special build can turn off. A control runs a test twice: without the guard a checker
// must report a violation, and with the guard no checker may report one. With -v, each control logs
// which checker detected the bug after how many operations.
//
//	go test -tags faults,unguarded -run TestWithout -v ./e2e/faults
package faults
