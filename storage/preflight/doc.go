// Package preflight checks a CockroachDB cluster before its first use.
//
// [ListStatements] lists every statement that Likewise can send. [Check] (check.go) verifies the
// cluster's settings (settings.go) and query plans (explain.go), and times a write that it rolls back (dryrun.go).
package preflight
