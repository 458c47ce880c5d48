//go:build unguarded

package erasure

var guardConsumers = true
