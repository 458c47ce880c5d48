//go:build !unguarded

package reconcile

// Each guard has a negative control behind the build tag unguarded.
const (
	guardFollowLog   = true // a count from several snapshots adds the changes between them
	guardSource      = true // a database that is being restored is no source of a repair
	guardAuditNumber = true // the audit record refuses a second repair of one measurement
)
