package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRequirementsTableListsOnlyExistingTests(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("REQUIREMENTS.md")
	require.NoError(t, err)
	// The table names a requirement's tests in the form "`folder` TestOne, TestTwo".
	proofs := regexp.MustCompile("`([\\w/]+)` ((?:(?:Test|Fuzz|Benchmark)\\w+(?:, )?)+)").FindAllStringSubmatch(string(table), -1)
	require.NotEmpty(t, proofs)
	for _, proof := range proofs {
		folder, source := proof[1], testSource(t, filepath.Join("..", proof[1]))
		for name := range strings.SplitSeq(proof[2], ", ") {
			exists := strings.Contains(source, "\nfunc "+name+"(")
			assert.True(t, exists, "%s has no %s", folder, name)
		}
	}
}

// testSource returns the text of all test files in a folder, whatever their build tags are.
func testSource(t *testing.T, folder string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
	require.NoError(t, err)
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		source.Write(text)
	}
	return source.String()
}
