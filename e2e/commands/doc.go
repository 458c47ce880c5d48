// Package commands tests the likewise binary as an operator runs it: with flags, files and signals.
// Each node and each command is a process. The scripts in cmd/likewise/testdata test the commands' output.
package commands
