package e2e

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
)

// R55, R56
func TestUserDataOverREST(t *testing.T) {
	t.Parallel()
	nodes, err := cluster.Start(t.Context(), cluster.Config{
		Binary: binary(t), DatabaseURL: freshDatabase(t), Regions: []string{"eu"}, NodesPerRegion: 1, StartTimeout: startTimeout,
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, nodes.Close(t.Context())) }()
	node, client := nodes.Nodes()[0], httpClient(t, false)
	mint := func(args ...string) string {
		token, _ := newSandbox(t).likewise(t, append([]string{"token", "--dev-secret", "--user"}, args...)...)
		return strings.TrimSpace(token)
	}
	call := func(status int, token, method, address string, body ...string) string {
		req, err := http.NewRequest(method, "http://"+address, strings.NewReader(strings.Join(body, "")))
		require.NoError(t, err)
		req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		resp, err := client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		reply, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, status, resp.StatusCode, "%s %s: %s", method, address, reply)
		return string(reply)
	}
	const oddID = "zoë/%2F 1:x"
	ann, zoe, admin := mint("annabel"), mint(oddID), mint("ops", "--scope", "likewise:admin")
	api, ops := node.Addr()+"/v1/", node.OpsAddr()+"/v1/"
	for _, token := range []string{ann, zoe} {
		call(200, token, "PUT", api+"videos/cat/reaction", `{"reaction":"LIKE"}`)
	}
	require.Regexp(t, `"annabel".*"likes": ?"2"`, call(200, ann, "GET", api+"me/reactions?pageSize=1&withCounts=true"))
	require.Contains(t, call(200, zoe, "GET", api+"me/data"), oddID)
	require.Contains(t, call(200, admin, "GET", ops+"videos/cat/reactions"), oddID)
	for _, query := range []string{"pageSize=-1", "pageSize=101", "pageSize=x", "pageSize=9999999999", "pageToken=x"} {
		call(400, ann, "GET", api+"me/reactions?"+query)
	}
	call(401, "", "DELETE", api+"me")
	for method, path := range map[string]string{"GET": "videos/cat/reactions", "DELETE": "users/annabel"} {
		call(403, zoe, method, ops+path)
		call(404, admin, method, api+path)
	}

	call(200, ann, "DELETE", api+"me")
	call(200, admin, "DELETE", ops+"users/"+url.PathEscape(oddID))
	eventually(t, "both users are erased", func() bool { return !strings.Contains(call(200, admin, "GET", ops+"videos/cat/reactions"), "LIKE") })
	require.Contains(t, node.LogTail(), "likewise-erasure_")
	require.NotRegexp(t, "annabel|zo[ë!]", node.LogTail())
}
