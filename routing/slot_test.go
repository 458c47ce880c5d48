package routing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// The database stores reactions by slot, so a change of these values would need a migration
// of every row. To recompute a value:
//
//	printf '%s\0%s' cat alice | sha256sum | cut -c1-2                    (hexadecimal)
//	SELECT get_byte(sha256('cat'::bytea || '\x00'::bytea || 'alice'::bytea), 0)
func TestSlotOfGoldenVectors(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 128)
	for _, v := range []struct {
		video, user string
		want        Slot
	}{
		{"cat", "alice", 0x87},
		{"cat", "bob", 0xa5},
		{"dog", "alice", 0x55},
		{"a", "b", 0x59},
		{"ab", "c", 0x6c},
		{"a", "bc", 0x40},
		{"v:1|x", "u@example.com", 0x68},
		{"", "", 0x6e},
		{long, long, 0x29},
	} {
		require.Equal(t, v.want, SlotOf(v.video, v.user), "SlotOf(%q, %q)", v.video, v.user)
	}
}

// R34: neither a popular video nor a busy user overloads one slot.
func TestSlotsAreBalanced(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[A-Za-z0-9._~:@+=,|-]{1,64}`).Draw(t, "name")
		key := rapid.SampledFrom([]func(int) (string, string){
			func(i int) (string, string) { return name, fmt.Sprintf("user-%d", i) },
			func(i int) (string, string) { return fmt.Sprintf("video-%d", i), name },
			func(i int) (string, string) { return fmt.Sprintf("%s-%d", name, i/7), fmt.Sprintf("%d-%s", i, name) },
		}).Draw(t, "the video, the user or both vary")

		const perSlot = 16
		var hits [Slots]float64
		for i := range Slots * perSlot {
			hits[SlotOf(key(i))]++
		}
		chi := 0.0
		for _, n := range hits {
			chi += (n - perSlot) * (n - perSlot) / perSlot
		}
		// This is a chi-squared test with 255 degrees of freedom. For a uniform hash, chi has mean 255 and
		// standard deviation 22.6, and exceeds 400 by chance about once in ten million runs.
		require.Less(t, chi, 400.0)
	})
}

func TestSlotOfAllocatesNothing(t *testing.T) {
	long := strings.Repeat("x", 128)
	require.Zero(t, testing.AllocsPerRun(100, func() { SlotOf(long, long) }))
}
