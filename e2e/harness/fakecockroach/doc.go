// Package fakecockroach emulates CockroachDB in front of a PostgreSQL server. Tests use it to run
// the statements and branches that are specific to CockroachDB.
//
// A client connects to a [Server] as it would to a CockroachDB gateway node. The gateway first
// refuses statements that CockroachDB rejects and PostgreSQL accepts, and lists them in
// [Server.Refusals]. It then translates the statement for PostgreSQL, with one rewrite for
// each form that Likewise uses. Any other statement reaches PostgreSQL unchanged, and may fail
// with PostgreSQL's error. A [Rule] injects a fault before or after a statement takes effect:
// an error, or a closed, reset or stalled connection.
//
// A row's region is a real computed column of an enum type. As on CockroachDB, a query that
// names the wrong region finds no row.
//
// # What it does not prove
//
// A single PostgreSQL server holds all data. Nothing is replicated, and no region can be lost.
// Query plans are PostgreSQL's. They do not show that a statement stays in one region, avoids
// cross-region uniqueness checks or uses a key lookup.
//
// A read AS OF SYSTEM TIME reports a past time but sees current data. Tests cannot show that
// the read omits newer rows, or that a nearby replica serves it. The read also finds tables
// created after its timestamp, where CockroachDB returns 42P01.
//
// Write transactions run at READ COMMITTED, which is weaker than CockroachDB's SERIALIZABLE.
// They can also run at PostgreSQL's SERIALIZABLE, which restarts more often than
// CockroachDB's. SHOW COMMIT TIMESTAMP returns a time after the commit. Types, functions,
// limits and error texts are PostgreSQL's unless a rewrite changes them. PostgreSQL may accept
// syntax that CockroachDB rejects.
//
// A statement that the emulator accepts may therefore still fail on CockroachDB. The emulator refuses a statement for
// one of three reasons: CockroachDB would reject it, it is not emulated, or it breaks one of Likewise's own rules for
// transactions. The last reason has the made-up SQLSTATE XXLIK.
package fakecockroach
