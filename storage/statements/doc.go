// Package statements lists every SQL statement that Likewise can send. "likewise sql" prints the list.
//
// The package's tests check each statement against the rules for SQL, and measure how many rows it reads.
package statements
