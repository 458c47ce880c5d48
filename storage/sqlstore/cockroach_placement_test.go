package sqlstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// An unreadable placement only makes query plans more expensive: writes name no region until
// the store has loaded the placement.
func TestWritesSucceedWithoutPlacement(t *testing.T) { // R42, R43
	t.Parallel()
	for name, inject := range map[string]func(*testing.T, *emulated) (heal func()){
		"unreadable placement": func(_ *testing.T, e *emulated) func() {
			return e.Inject(fakecockroach.Rule{On: "FROM public.placements", Do: fakecockroach.Fail("XXUUU"), Times: fakecockroach.Always}).Heal
		},
		"incomplete placement": func(t *testing.T, e *emulated) func() {
			t.Helper()
			conn := storagetest.Conn(t, e.direct)
			change := func(sql string) {
				_, err := conn.Exec(t.Context(), sql)
				require.NoError(t, err)
			}
			change("DELETE FROM placements WHERE slot = 7")
			return func() { change("INSERT INTO placements (placement, slot, region) VALUES (1, 7, 'eu')") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			heal := inject(t, e)
			s := open(t, e.url, oneWorker, longTimeout)
			likeConcurrently(t, s, "cat", "ann")
			require.NotContains(t, strings.Join(e.sentSince(0, lockHead), "\n"), "home_region")
			heal()
			for i := 0; !strings.Contains(strings.Join(e.sentSince(0, lockHead), "\n"), "home_region = "); i++ {
				require.Less(t, i, 10000, "the store reloads the placement")
				likeConcurrently(t, s, "cat", storage.UserID(fmt.Sprintf("user-%d", i)))
			}
			require.Empty(t, anomalies(t, e.direct))
		})
	}
}
