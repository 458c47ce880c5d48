//go:build faults

package limits

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// R59: by default the test has 150,000 clients. Under "make bench JOBS=1" it has 10 million.
func TestLimiterWithManyClientsBoundsMemoryAndStillLimitsAnAbuser(t *testing.T) {
	cfg := defaults
	cfg.Visitors = 50
	l := New(cfg, nil)
	abuserPassed := 0
	for i := range storagetest.Size(maxClients*3/2, 10_000_000) {
		client := strconv.Itoa(i)
		for _, limit := range []*buckets{
			l.users.reactions, l.users.bytes, l.visitors.reactions, l.visitors.bytes, l.networks.reactions, l.networks.bytes,
			l.committedReactions, l.erasures, l.calls, l.cacheMisses, l.newVisitors,
		} {
			limit.take(client, 1)
		}
		if i > maxClients && i%100 == 0 && l.erasures.take("abuser", 1).wait == 0 {
			abuserPassed++
		}
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	t.Log(memory.HeapAlloc/1e6, "MB")
	require.Less(t, memory.HeapAlloc, uint64(250e6))
	require.InDelta(t, defaults.Erasures, abuserPassed, 5, "a full cache may forget a new client's first calls")
	runtime.KeepAlive(l)
}
