//go:build unguarded

package reconcile

var guardFollowLog, guardSource, guardAuditNumber = true, true, true
