// Package faults injects one fault at an exact step into real nodes, and verifies the result.
//
// The faults are broken commits, paused nodes, clients that disconnect, a split brain and a lagging
// standby. All nodes run on loopback. The package scenarios has the faults that need network namespaces.
//
//	go test -tags faults ./e2e/faults
//
// With -short, the tests wait less, and only log recovery times.
//
// # Negative controls
//
// A negative control proves that the checkers can detect a bug. It runs a test twice: once on nodes
// without a guard, where a checker must report a violation, and once on nodes with the guard, where
// no checker may. With -v, each control logs which checker detected the bug after how many operations.
//
//	go test -tags faults,unguarded -run Negative -v ./e2e/faults
package faults
