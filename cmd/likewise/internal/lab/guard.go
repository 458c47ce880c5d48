//go:build !unguarded

package lab

// guardAccess restricts the Lab to loopback, and its controls to the page's token.
const guardAccess = true
