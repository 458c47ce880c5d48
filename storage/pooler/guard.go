//go:build !unguarded

package pooler

// guardLocalSettings makes each transaction behind a connection pooler set its own timeouts and
// durability. Only the test build "unguarded" can disable it.
const guardLocalSettings = true
