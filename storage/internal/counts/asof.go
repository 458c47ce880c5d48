//go:build !unguarded

package counts

// withAsOf returns the SQL of a count query unchanged. Only the test build "unguarded" rewrites
// how the query reads its as-of time.
func withAsOf(text string) string { return text }
