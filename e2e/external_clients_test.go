//go:build environments

package e2e

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/apiclient"
)

// R12: curl and buf curl get the same replies as the Go clients.
func TestCallSequenceGivesSameResultsWithCurlAndBuf(t *testing.T) {
	t.Parallel()
	_, err := exec.LookPath("curl")
	require.NoError(t, err, "install curl")
	_, err = exec.LookPath(os.Getenv("LIKEWISE_BUF"))
	require.NoError(t, err, "set LIKEWISE_BUF to the path of buf, or run make test-environments")
	c := sharedCluster(t)
	clients := []apiclient.Client{{Name: "curl", Send: apiclient.Curl}, {Name: "buf curl", Send: apiclient.BufCurl}}
	forEachClient(t, clients, func(t *testing.T, cl apiclient.Client) {
		runConversation(t, c, []apiclient.Client{cl}, c.Nodes()[:1])
	})
}
