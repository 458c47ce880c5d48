// Package schema creates and changes tables, roles and regions.
//
// The folder migrations has one file for each table, with the table's indexes and first rows.
// ddl.go splits these files into statements, and migrate.go sends one statement at a time.
// version.go checks that a database's schema fits the binary.
//
// A change of regions has three steps: layout.go reads the current state, plan.go lists
// the statements that reach the target, and apply.go runs them.
package schema
