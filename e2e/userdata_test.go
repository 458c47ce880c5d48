package e2e

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// R55, R56. This test has its own node, because it checks the node's whole log.
func TestUserDataIsListedExportedAndErasedOverREST(t *testing.T) {
	t.Parallel()
	c := singleNode(t)
	node := c.Nodes()[0]
	api, ops := node.Addr()+"/v1/", node.OpsAddr()+"/v1/"
	const zoeID = "zoë/%2F 1:x" // needs escaping in a path
	ann, zoe, admin := token(t, "annabel"), token(t, zoeID), adminToken(t)
	get := func(token, address string) string {
		body, _ := requireHTTP(t, http.StatusOK, token, "GET "+address)
		return body
	}
	for _, user := range []string{ann, zoe} {
		requireHTTP(t, http.StatusOK, user, "PUT "+api+"videos/cat/reaction", `{"reaction":"LIKE"}`)
	}

	require.Regexp(t, `"annabel".*"likes": ?"2"`, get(ann, api+"me/reactions?pageSize=1&withCounts=true"))
	require.Contains(t, get(zoe, api+"me/data"), zoeID)
	require.Contains(t, get(admin, ops+"videos/cat/reactions"), zoeID)
	for _, query := range []string{"pageSize=-1", "pageSize=101", "pageSize=x", "pageSize=9999999999", "pageToken=x"} {
		requireHTTP(t, http.StatusBadRequest, ann, "GET "+api+"me/reactions?"+query)
	}

	reply, _ := requireHTTP(t, http.StatusOK, ann, "DELETE "+api+"me")
	require.Regexp(t, `"idRetainedUntil": ?"2`, reply)
	requireHTTP(t, http.StatusOK, admin, "DELETE "+ops+"users/"+url.PathEscape(zoeID))
	require.NotContains(t, get(admin, ops+"videos/cat/reactions"), "LIKE")
	require.Contains(t, c.Log(t, node), "likewise-erasure_", "the log must record the erasure")
	require.NotRegexp(t, "annabel|zo[ë!]", c.Log(t, node), "the log must not name an erased user")
}
