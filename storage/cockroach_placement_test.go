package storage_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/cockroach"
)

// A placement that cannot be read costs nothing but a longer plan: writes name no
// region until it is there.
func TestWritesGoOnWithoutAPlacement(t *testing.T) { // R42, R43
	t.Parallel()
	for name, harm := range map[string]func(*testing.T, *emulated) (heal func()){
		"it cannot be read": func(_ *testing.T, e *emulated) func() {
			return e.Script(cockroach.Rule{On: "FROM public.placements", Do: cockroach.Fail("XXUUU"), Times: cockroach.Always}).Heal
		},
		"it is not whole": func(t *testing.T, e *emulated) func() {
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
			heal := harm(t, e)
			s := open(t, e.url, oneWorker, patient)
			likes(t, s, "cat", "ann")
			require.NotContains(t, strings.Join(e.sentSince(0, lockHead), "\n"), "home_region")
			heal()
			for i := 0; !strings.Contains(strings.Join(e.sentSince(0, lockHead), "\n"), "home_region = "); i++ {
				require.Less(t, i, 10000, "it finds the placement by itself")
				likes(t, s, "cat", storage.UserID(fmt.Sprintf("user-%d", i)))
			}
			require.Empty(t, anomalies(t, e.direct))
		})
	}
}
