package storage

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// R2: decoding an encoded user id returns the original id, so two users can never share a stored id.
func FuzzUserIDRoundTrip(f *testing.F) {
	for c := range rune(256) {
		f.Add(string(c))
	}
	for _, seed := range []string{"", "auth0|1", "a/b", "a!2Fb", "!2", "!!21", "§total:like:1", "!C2!A7total:like:1", "§1", "\xff", strings.Repeat("/", 255), strings.Repeat("a", 256)} {
		f.Add(seed)
	}
	plain := regexp.MustCompile(`^[A-Za-z0-9._~:@+=,|-]+$`)
	stored := regexp.MustCompile(`^([A-Za-z0-9._~:@+=,|-]|![0-9A-F]{2})+$`)
	f.Fuzz(func(t *testing.T, subject string) {
		require.NotPanics(t, func() { DecodeUserID(UserID(subject)) })
		id, ok := EncodeUserID(subject)
		require.Equal(t, subject != "" && len(subject) <= 255 && utf8.ValidString(subject) && !strings.HasPrefix(subject, "§total:"), ok)
		require.False(t, strings.HasPrefix(string(id), string(MadeUpUser(""))), "no token names a made-up user")
		if ok {
			require.Regexp(t, stored, string(id))
			require.Equal(t, subject, DecodeUserID(id))
			require.Equal(t, plain.MatchString(subject), string(id) == subject)
		}
	})
}
