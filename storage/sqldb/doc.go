// Package sqldb talks to PostgreSQL or CockroachDB.
//
//	db.go          opens one connection pool for each kind of work
//	sizes.go       divides --max-connections between the pools
//	credentials.go rereads the password and the certificates for each new connection
//	url.go         checks a URL, and orders its hosts
//	timeouts.go    how long each wait for the database may take
//	sql/           every query, in a folder for its kind; statements.go renders them
//	dialect.go     how the databases differ, with postgres.go and cockroach.go
//	classify.go    which SQLSTATE means retry, outage or unknown outcome
//	connect.go     why a connection failed, in words for an operator
//	identity.go    notices that the database was restarted or restored
//	heartbeat.go   whether the primary is up
//	idle.go        pauses the heartbeat and the jobs of a single node without writes
//	placement.go   in which region CockroachDB stores each slot's rows
//	tx.go          transactions of background jobs
//	rights.go      the rights of each database role
package sqldb
