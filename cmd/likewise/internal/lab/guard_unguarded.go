//go:build unguarded

package lab

var guardAccess = true
