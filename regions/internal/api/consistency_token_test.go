package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConsistencyTokenRoundTrip(t *testing.T) {
	t.Parallel()
	for _, want := range []time.Time{
		time.UnixMicro(1).UTC(),
		time.Date(2026, 11, 30, 12, 0, 0, 123_456_000, time.UTC),
		time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	} {
		got, err := ParseConsistencyToken(FormatConsistencyToken(want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// The format must not change, because clients store tokens.
func TestConsistencyTokenFormat(t *testing.T) {
	t.Parallel()
	require.Equal(t, "AQAGQnRQYEAA", FormatConsistencyToken(time.UnixMicro(0x642_74_50_60_40_00)))
}

func TestParseConsistencyTokenRejectsMalformedTokens(t *testing.T) {
	t.Parallel()
	good := FormatConsistencyToken(time.UnixMicro(1_796_040_000_123_456))
	for name, token := range map[string]string{
		"empty":             "",
		"short":             good[:11],
		"long":              good + "A",
		"padded":            good + "=",
		"another version":   "Ag" + good[2:],
		"zero":              "AQAAAAAAAAAA",
		"before 1970":       "Af__________",
		"a wrong character": "+" + good[1:],
		"a line break":      good[:6] + "\n" + good[7:],
		"a space":           good[:6] + " " + good[7:],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := ParseConsistencyToken(token)
			require.Equal(t, errBadToken, err)
		})
	}
}

func FuzzParseConsistencyToken(f *testing.F) {
	f.Add(FormatConsistencyToken(time.UnixMicro(1_796_040_000_123_456)))
	f.Add("Af__________")
	f.Add("AQAA\nAAAAAA=")
	f.Fuzz(func(t *testing.T, token string) {
		at, err := ParseConsistencyToken(token)
		if err == nil {
			require.Equal(t, token, FormatConsistencyToken(at), "each time has only one token")
		}
	})
}
