//go:build !unguarded

package reconcile

// These constants enable safety checks of count repairs. With the build tag unguarded, a test can
// disable each check to prove that it is needed.
const (
	guardFollowLog   = true // a recount over several snapshots includes the writes between them
	guardSource      = true // no count is repaired while the database is being restored
	guardAuditNumber = true // numbered audit records keep a correction from being applied twice
)
