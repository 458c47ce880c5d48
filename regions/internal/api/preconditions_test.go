package api

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/rpc"
)

// A precondition header is either parsed correctly or rejected. It is never ignored.
func FuzzPreconditions(f *testing.F) {
	for _, seed := range []struct{ key, match, noneMatch string }{
		{"k1", `"7"`, ""},
		{"", "", "*"},
		{"k 1", "*", "*"},
		{"", `W/"7"`, ""},
		{"", `"9223372036854775808"`, ""},
		{"", `"-1"`, ""},
		{"", `"07"`, ""},
		{"", `"7", "8"`, ""},
		{"\x00", `"`, "**"},
		{"", `""7""`, `"*"`},
	} {
		f.Add(seed.key, seed.match, seed.noneMatch)
	}
	f.Fuzz(func(t *testing.T, key, match, noneMatch string) {
		header := make(http.Header)
		for name, value := range map[string]string{keyHeader: key, matchHeader: match, noneMatchHeader: noneMatch} {
			if value != "" {
				header.Set(name, value)
			}
		}
		if got, err := idempotencyKey(header, ""); err == nil {
			require.Equal(t, key, got)
		}
		version, err := expectedVersion(header, nil)
		switch {
		case err != nil:
			var invalid *rpc.InvalidError
			require.ErrorAs(t, err, &invalid)
		case version == nil:
			require.Empty(t, match+noneMatch)
		case match != "":
			require.Regexp(t, fmt.Sprintf(`^(W/)?"%d(-[a-z]+)?"$`, *version), match)
			require.Empty(t, noneMatch)
		default:
			require.Equal(t, "*", noneMatch)
			require.Zero(t, *version)
		}
	})
}
