//go:build !unguarded

package counts

// withAsOf returns the SQL of a count query unchanged. With the build tag "unguarded", another version of this
// function can put a bug into the query, to prove that tests detect the bug.
func withAsOf(text string) string { return text }
