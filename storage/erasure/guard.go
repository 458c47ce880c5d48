//go:build !unguarded

package erasure

// guardConsumers makes an erasure keep a user's id in a change log entry until asynchronous counting
// has read the entry.
const guardConsumers = true
