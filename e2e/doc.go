// Package e2e tests the likewise binary end to end: nodes run as real processes on a real database.
//
// The tests of this package inject no faults, and most of them share one cluster of three regions.
// They cover every protocol, concurrent writes from several regions, and the operator's commands.
// README.md describes the other folders, and shows how to add a test.
package e2e
