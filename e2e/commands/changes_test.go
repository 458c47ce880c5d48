package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"connectrpc.com/connect"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage/storagetest"
)

const webhookSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

func startNodeForChanges(t testing.TB, databaseURL string) *running {
	t.Helper()
	return startNode(t, []string{
		"serve", "--region", "eu", "--listen", "127.0.0.1:0", "--database-url", databaseURL, "--dev-secret",
		"--ops-listen", "127.0.0.1:0", "--limit-reactions", "0", "--deadline", "30s",
	})
}

// relayTo starts a webhook, and returns the command line of a relay to it. The webhook passes each verified body to receive.
func relayTo(t *testing.T, n *running, cursorFile string, receive func(body []byte)) []string {
	t.Helper()
	verifier, err := standardwebhooks.NewWebhook(webhookSecret)
	require.NoError(t, err)
	site := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		if body, err := io.ReadAll(req.Body); err == nil && assert.NoError(t, verifier.Verify(body, req.Header)) {
			receive(body)
		}
	}))
	t.Cleanup(site.Close)
	return []string{"relay", "--addr", n.ops, "--to", site.URL, "--webhook-secret", webhookSecret, "--cursor-file", cursorFile}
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
	database, cursorFile := storagetest.EmptyURL(t), filepath.Join(t.TempDir(), "cursor")
	n := startNodeForChanges(t, database)
	conn := storagetest.Conn(t, database)
	received := newLogFile(t)
	args := relayTo(t, n, cursorFile, func(body []byte) { _, _ = received.Write(body) })
	requireLike(t, n, "cat", "early")
	relay := startCommand(t, append(args, "--metrics-listen", "127.0.0.1:0")...)
	awaitText(t, relay.log, "relaying")
	requireLike(t, n, "cat", "anna")
	awaitText(t, received, "anna")
	var event struct {
		Type string
		Data struct{ UserID string }
	}
	require.NoError(t, json.Unmarshal([]byte(received.String()), &event), "--from now skips the earlier change")
	require.Equal(t, "reaction.changed anna", event.Type+" "+event.Data.UserID)

	addr := regexp.MustCompile(`"metrics_listen":"(.*?)"`).FindStringSubmatch(relay.log.String())[1]
	require.Contains(t, metricsAt(t, addr), "\nlikewise_relay_lag_seconds ")

	status, _, stderr := invoke(t, args...)
	require.Equal(t, statusFailed, status)
	require.Contains(t, stderr, "another relay uses "+cursorFile)

	_, err := conn.Exec(t.Context(), "DELETE FROM changes; UPDATE slots SET next_offset = 1") // a restore
	require.NoError(t, err)
	awaitText(t, received, "stream.reset")
	requireLike(t, n, "cat", "bob")
	awaitText(t, received, "bob")
	require.Equal(t, statusOK, relay.stop())
	require.NotContains(t, relay.log.String(), webhookSecret)

	requireLike(t, n, "cat", "late")
	_, err = conn.Exec(t.Context(), `DELETE FROM changes; DELETE FROM cursors WHERE name = 'sweep_changes';
		INSERT INTO cursors (name, slot, next_offset, as_of, updated_at) SELECT 'sweep_changes', slot, next_offset, now(), now() FROM slots`)
	require.NoError(t, err)
	status, _, stderr = invoke(t, args...)
	require.Equal(t, statusRefused, status, stderr)
	require.Regexp(t, `out_of_range: .*; --from 2\S+Z gives the changes that remain; to start anew, delete `+regexp.QuoteMeta(cursorFile), stderr)
}
