package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/proto/openapi"
	"likewise/storage/storagetest"
)

func startNodeForChanges(t testing.TB, databaseURL string) *running {
	t.Helper()
	return startNode(t, singleNode(databaseURL, "--ops-listen", "127.0.0.1:0", "--limit-reactions", "0", "--deadline", "30s"))
}

// R27
func TestChangesFollowsUntilBrokenPipeOrInterrupt(t *testing.T) {
	t.Parallel()
	n := startNodeForChanges(t, storagetest.EmptyURL(t))
	requireLike(t, n, "cat", "Anna B")
	changes := []string{"changes", "--addr", n.ops, "--follow"}

	in, closed, err := os.Pipe()
	require.NoError(t, err)
	defer closed.Close()
	require.NoError(t, in.Close())
	var stderr bytes.Buffer
	cmd := command(t, changes...)
	cmd.Stdout = closed
	cmd.Stderr = &stderr
	require.EqualError(t, cmd.Run(), "exit status 141")
	require.Empty(t, stderr.String())

	follower := startCommand(t, changes...)
	awaitText(t, follower.log, "Anna B")
	requireLike(t, n, "cat", "bob")
	awaitText(t, follower.log, "bob")
	require.Equal(t, statusOK, follower.stop())
	require.Contains(t, follower.log.String(), "interrupted after 2 changes")
}

func TestChangesWithoutFollowRereadsTokenFileAndFailsWithNode(t *testing.T) {
	tokenFile := newFixtures(t).write(t, "token", "old\n")
	t.Setenv("LIKEWISE_TOKEN_FILE", tokenFile)
	node := httptest.NewServer(connect.NewUnaryHandler(likewisev1connect.ChangeServiceListChangesProcedure,
		func(_ context.Context, req *connect.Request[likewisev1.ListChangesRequest]) (*connect.Response[likewisev1.ListChangesResponse], error) {
			if req.Msg.GetCursor() != "" {
				return nil, connect.NewError(connect.CodeUnavailable, errors.New(req.Header().Get("Authorization")))
			}
			return connect.NewResponse(&likewisev1.ListChangesResponse{Cursor: "second", More: true}), os.WriteFile(tokenFile, []byte("renewed\n"), 0o600)
		}))
	defer node.Close()
	status, _, stderr := invoke(t, "changes", "--addr", node.URL)
	require.Equal(t, statusFailed, status)
	require.Equal(t, "likewise: unavailable: Bearer renewed\n", stderr)
}

// R27
func TestRelayFollowsANodeThroughRestoreUntilCursorExpires(t *testing.T) {
	t.Parallel()
	f := newRelayFixture(t, acceptAll)
	conn := storagetest.Conn(t, f.database)

	// The first relay gets a link to the missing cursor file. The later relays name the file itself.
	link := f.cursorFile + "-link"
	require.NoError(t, os.Symlink("cursor", link))

	requireLike(t, f.node, "cat", "early")
	relay := f.start(t, "--cursor-file", link, "--metrics-listen", "127.0.0.1:0")
	requireLike(t, f.node, "cat", "anna")
	f.await(t, "anna")
	require.Len(t, f.accepted(), 1, "--from now skips the earlier change")
	requireDocumented(t, apiSchema{Ref: "ReactionChanged"}, f.accepted()[0].body)

	addr := regexp.MustCompile(`"metrics_listen":"(.*?)"`).FindStringSubmatch(relay.log.String())[1]
	require.Contains(t, metricsAt(t, apiclient.HTTP1(t), "http://"+addr), "\nlikewise_relay_lag_seconds ")

	status, _, stderr := invoke(t, f.args...)
	require.Equal(t, statusFailed, status)
	require.Contains(t, stderr, "another relay uses "+f.cursorFile)

	storagetest.Exec(t, conn, "DELETE FROM changes; UPDATE slots SET next_offset = 1") // a restore
	f.await(t, "stream.reset")
	requireLike(t, f.node, "cat", "bob")
	f.await(t, "bob")
	require.Equal(t, statusOK, relay.stop())
	require.NotContains(t, relay.log.String(), webhookSecret)

	requireLike(t, f.node, "cat", "late")
	storagetest.Exec(t, conn, `DELETE FROM changes; DELETE FROM cursors WHERE name = 'sweep_changes';
		INSERT INTO cursors (name, slot, next_offset, as_of, updated_at) SELECT 'sweep_changes', slot, next_offset, now(), now() FROM slots`)
	status, _, stderr = invoke(t, f.args...)
	require.Equal(t, statusRefused, status, stderr)
	require.Regexp(t, `out_of_range: .*; give --continue-at-oldest`, stderr)

	before := len(f.accepted())
	requireLike(t, f.node, "cat", "kept")
	f.start(t, "--continue-at-oldest")
	f.await(t, "kept")
	requireDocumented(t, apiSchema{Ref: "StreamReset"}, f.accepted()[before].body)
}

// apiSchema is a schema of the OpenAPI document.
type apiSchema struct {
	Ref        string `json:"$ref"`
	Enum       []json.RawMessage
	Properties map[string]apiSchema
}

// requireDocumented requires that a JSON value has exactly the fields of its schema, and only documented enum values.
func requireDocumented(t *testing.T, want apiSchema, value json.RawMessage) {
	if want.Ref != "" {
		var document struct {
			Components struct{ Schemas map[string]apiSchema }
		}
		require.NoError(t, json.Unmarshal(openapi.JSON, &document))
		want = document.Components.Schemas[path.Base(want.Ref)]
	}
	if want.Enum != nil {
		require.Contains(t, want.Enum, value)
	}

	var fields map[string]json.RawMessage
	_ = json.Unmarshal(value, &fields) // a string has no fields
	require.Len(t, fields, len(want.Properties))

	for name, field := range fields {
		require.Contains(t, want.Properties, name)
		requireDocumented(t, want.Properties[name], field)
	}
}
