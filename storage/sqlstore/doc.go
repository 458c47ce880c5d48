// Package sqlstore serves reactions and counts from a database.
//
// [Open] connects the packages sqldb, txn, groupcommit, counts and schema into one [Store].
// This package adds reads of reactions (read.go, page.go, sharedread.go), lists of reactions (list.go),
// and changes of a video's state (videostate.go). The tests that need a real database are here.
package sqlstore
