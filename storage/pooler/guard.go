//go:build !unguarded

package pooler

// guardLocalSettings: a transaction behind a pooler sets its own timeouts and durability.
const guardLocalSettings = true
