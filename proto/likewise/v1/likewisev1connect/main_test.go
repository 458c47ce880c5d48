package likewisev1connect_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// The examples need a node, so this test runs them in order and checks their output.
func TestExamplesWorkAgainstNode(t *testing.T) {
	c := testcluster.Start(t, cluster.Config{Regions: []string{"eu"}, NodesPerRegion: 1})
	t.Setenv("API_URL", "http://"+c.Nodes()[0].Addr())
	t.Setenv("OPS_URL", "http://"+c.Nodes()[0].OpsAddr())
	t.Setenv("USER_TOKEN", c.Command(t, "token", "--user", "alice", "--jwt-secret", testcluster.Secret))
	t.Setenv("READER_TOKEN", c.Command(t, "token", "--scope", "likewise:changes", "--jwt-secret", testcluster.Secret))

	require.Equal(t, "NONE to LIKE\n", outputOf(t, ExampleReactionServiceClient_setReaction))
	require.Equal(t, "cat 1 LIKE\ndog 0 NONE\n", outputOf(t, ExampleReactionServiceClient_readPage))
	require.Equal(t, "alice likes cat\n", outputOf(t, ExampleChangeServiceClient_followChanges))
}

func outputOf(t *testing.T, example func()) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	require.NoError(t, err)
	defer file.Close()
	stdout := os.Stdout
	defer func() { os.Stdout = stdout }()
	os.Stdout = file
	example()
	output, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	return string(output)
}
