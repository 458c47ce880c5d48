package regions

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/proto/openapi"
	"likewise/regions/auth"
	"likewise/storage"
)

func last(ref string) string { return ref[strings.LastIndexByte(ref, '/')+1:] }

func mintClaims(t *testing.T, claims auth.Claims) string {
	t.Helper()
	token, err := auth.IssueToken(testSecret, claims, time.Hour)
	require.NoError(t, err)
	return token
}

// fail lets everything fail that a node asks of its store.
func (n *node) fail(err error) {
	n.store.BeforeSet = func(context.Context, storage.Set) error { return err }
	n.store.BeforeGet = func(context.Context) error { return err }
	n.store.BeforeCount = func(context.Context) error { return err }
	n.store.BeforeState = func(context.Context) error { return err }
}

func TestTheOpenAPIDocumentIsServed(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	require.Equal(t, string(openapi.YAML), page(t, n.url("/openapi.yaml")))
	require.JSONEq(t, string(openapi.JSON), page(t, n.url("/openapi.json")))
	require.Contains(t, string(openapi.YAML), "/v1/videos/{videoId}/reaction")
	require.Equal(t, http.StatusOK, n.rest(t, restCall{Method: http.MethodHead, Path: "/openapi.yaml"}).Status)
}
