//go:build !unguarded

package limits

// guardHomeLimit makes the committing node count the new reactions of each video and user.
const guardHomeLimit = true
