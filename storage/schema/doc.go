// Package schema creates and changes tables, roles and regions.
//
// The folder migrations defines every table, column and index, and migrate.go applies these files.
// A new column gets a new file there, with its table's number, like 07_slots_counting.sql.
// It also raises the schema version in version.go. upgrade.go checks that version.
// A change of regions has three steps: layout.go reads the current state, plan.go lists
// the statements that reach the target, and apply.go runs them.
package schema
