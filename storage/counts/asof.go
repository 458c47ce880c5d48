//go:build !unguarded

package counts

// withAsOf returns the SQL of a count query unchanged: the query reads its as-of in its own snapshot.
func withAsOf(text string) string { return text }
