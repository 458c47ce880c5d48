// Package fakecockroach emulates CockroachDB in front of a PostgreSQL server. Tests use it to run
// the statements and branches that are specific to CockroachDB.
//
// A client connects to a [Server] as it would to a CockroachDB node. The Server refuses statements that PostgreSQL
// would accept but CockroachDB would reject, and lists them in [Server.Refusals]. The Server translates the
// CockroachDB syntax that Likewise uses into PostgreSQL's syntax. All other SQL reaches PostgreSQL unchanged. A test
// can add a [Rule] to inject a fault into a statement: an error, or a closed, reset or stalled connection.
//
// The emulator stores each row's region in a computed column of the PostgreSQL table. As on CockroachDB, a query that
// filters on the wrong region therefore does not find the row.
//
// # What it does not prove
//
// A single PostgreSQL server holds all data. Nothing is replicated, and no region can be lost.
// Query plans are PostgreSQL's. They do not show that a statement stays in one region, avoids
// cross-region uniqueness checks or uses a key lookup.
//
// In the emulator, a standalone read with AS OF SYSTEM TIME returns current data, although now() returns the past timestamp.
// Tests therefore cannot show that such a read omits newer rows, or that a nearby replica serves it. The read even
// succeeds on a table created after the timestamp; CockroachDB would return 42P01 (undefined table).
//
// By default, the emulator runs write transactions at READ COMMITTED, which is weaker than CockroachDB's SERIALIZABLE.
// With [Options.Serializable] it uses PostgreSQL's SERIALIZABLE, which forces more retries than CockroachDB does. SHOW
// COMMIT TIMESTAMP returns the current time, not the time of the commit. Most types, functions, limits and error texts
// are PostgreSQL's. PostgreSQL may accept syntax that CockroachDB rejects.
//
// CREATE DATABASE is not emulated: create each database on PostgreSQL.
//
// A statement that the emulator accepts can still fail on CockroachDB. The emulator refuses a statement if CockroachDB
// would reject it, or if it is not emulated. The emulator also enforces Likewise's own rules, such as "no schema
// change in a transaction". Breaking such a rule causes an error with the made-up SQLSTATE XXLIK.
package fakecockroach
