// Package guard names the safety checks of a node that a test can switch off, to prove that each
// check is needed.
//
// The guards are constants. With the build tag "unguarded" they are variables.
package guard
