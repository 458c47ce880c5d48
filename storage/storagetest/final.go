package storagetest

import (
	"testing"

	"likewise/e2e/check"
	"likewise/e2e/check/stored"
)

// Audit fails the test unless the database is consistent. The change log must have no gap. Replaying
// it must yield the stored reactions, counter shards and each slot's last log position. This implies
// that the stored counts equal a recount.
func Audit(t testing.TB, url string) {
	t.Helper()
	if violations := check.Log(Final(t, url)); len(violations) > 0 {
		t.Errorf("the database is inconsistent:\n%s", check.Report(violations))
	}
}

// Final reads the database's contents in one snapshot.
func Final(t testing.TB, url string) check.Snapshot {
	t.Helper()
	ctx, cancel := cleanupContext(t)
	defer cancel()

	final, err := stored.Snapshot(ctx, url)
	if err != nil {
		t.Fatalf("reading this test's database: %v", err)
	}
	return final
}
