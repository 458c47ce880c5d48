package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The format must not change, because clients store tokens.
func TestConsistencyTokenFormat(t *testing.T) {
	t.Parallel()
	committedAt := time.UnixMicro(0x642_74_50_60_40_00).UTC()
	require.Equal(t, "AQAGQnRQYEAA", FormatConsistencyToken(committedAt))

	parsed, err := ParseConsistencyToken("AQAGQnRQYEAA")
	require.NoError(t, err)
	require.Equal(t, committedAt, parsed)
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
