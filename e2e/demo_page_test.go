package e2e

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/regions"
)

func getPage(t *testing.T, url string) (*http.Response, string) {
	t.Helper()
	resp, err := httpClient(t, false).Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp, string(body)
}

func TestDemoAddressServesPageWithValidToken(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	demo := s.startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	url := demo.printed(t, `Open (\S+) in a browser`)
	resp, page := getPage(t, url)
	require.Contains(t, resp.Header.Get("Content-Type"), "text/html")
	match := regexp.MustCompile(` token="(.+?)"`).FindStringSubmatch(page)
	require.NotNil(t, match, page)
	out, status := s.likewise(t, "set", "cat", "LIKE", "--addr", url, "--token", match[1])
	require.Zero(t, status, out)
	demo.stop(t)
}

func TestServeWithDevSecretHasNoDemoPageAndReportsNoHops(t *testing.T) {
	t.Parallel()
	nodes, err := cluster.Start(t.Context(), cluster.Config{
		Binary: binary(t), DatabaseURL: freshDatabase(t), Regions: []string{"eu"}, NodesPerRegion: 1,
		Env: []string{"LIKEWISE_DEMO_PAGE=true"}, StartTimeout: startTimeout,
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, nodes.Close(t.Context())) }()
	resp, _ := getPage(t, "http://"+nodes.Nodes()[0].Addr())
	require.Equal(t, http.StatusNotFound, resp.StatusCode)

	token, _ := newSandbox(t).likewise(t, "token", "--dev-secret", "--user", "ann")
	undo, err := http.NewRequest(http.MethodDelete, "http://"+nodes.Nodes()[0].Addr()+"/v1/videos/cat/reaction", http.NoBody)
	require.NoError(t, err)
	undo.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	resp, err = httpClient(t, false).Do(undo)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.Empty(t, resp.Header.Values(regions.HopHeader))
}
