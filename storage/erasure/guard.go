//go:build !unguarded

package erasure

// guardConsumers keeps a user's id in a change until the projection has read the change.
const guardConsumers = true
