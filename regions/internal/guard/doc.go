// Package guard names the safety checks of a node that a test can switch off, to prove that each
// check is needed.
//
// Each such check is called a guard. In a normal build, a guard is a constant that is true. With the build tag
// "unguarded", it is a variable that a test can set to false.
package guard
