package cli

import (
	"math"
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

func TestWithCommas(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]string{
		0: "0", 999: "999", 1000: "1,000", 123456: "123,456", -123456: "-123,456", math.MinInt64: "-9,223,372,036,854,775,808",
	} {
		require.Equal(t, want, WithCommas(n))
	}
}
