package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// R13
func TestRunRefusesArgumentThatIsNotUTF8(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.Equal(t, StatusUsage, Run(t.Context(), &struct{}{}, []string{"counts", "\xfcber"}, Streams{&out, &out}))
	require.Contains(t, out.String(), "argument 2 is not UTF-8")
}

func TestNormalizeArgsKeepsIDThatLooksLikeFlag(t *testing.T) {
	t.Parallel()
	args, _ := normalizeArgs([]string{"counts", "--", "--help-all"})
	require.Equal(t, []string{"counts", "--", "--help-all"}, args)
}

func TestFormatIDQuotesOnlyMisleadingIDs(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{"/über/🎉": "/über/🎉", "cat ": `"cat "`, "a\u202eb": `"a\u202eb"`, `"cat"`: `"\"cat\""`} {
		require.Equal(t, want, FormatID(id))
	}
}
