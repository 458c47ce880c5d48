//go:build unguarded

package limits

var guardHomeLimit = true
