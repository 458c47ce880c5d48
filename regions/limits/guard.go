//go:build !unguarded

package limits

// guardHomeLimit makes the committing node count the new reactions of each user.
const guardHomeLimit = true
