//go:build faults

package regions

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R44: a call that is sent while the node closes its connection is answered, and
// changes nothing.
func TestACallThatCrossesTheFarewellIsAnswered(t *testing.T) {
	t.Parallel()
	s := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 20 * time.Second })
	var sets atomic.Int64
	s.store.BeforeSet = func(context.Context, storage.Set) error { sets.Add(1); return nil }
	conn, err := net.Dial("tcp", s.FrontAddr())
	require.NoError(t, err)
	defer conn.Close()
	answers := bufio.NewReader(conn)
	ask := func(reaction string) {
		body := `{"reaction":"` + reaction + `"}`
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.url("/v1/videos/cat/reaction"), strings.NewReader(body))
		require.NoError(t, err)
		req.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + mint(t, "alice")}}
		require.NoError(t, req.Write(conn))
	}
	answer := func() (status int, body string) {
		said, err := http.ReadResponse(answers, nil)
		require.NoError(t, err)
		defer said.Body.Close()
		all, err := io.ReadAll(said.Body)
		require.NoError(t, err)
		return said.StatusCode, string(all)
	}
	ask("LIKE")
	status, body := answer()
	require.Equal(t, http.StatusOK, status, body)

	stopped := make(chan error, 1)
	go func() { stopped <- s.stop() }()
	_, err = answers.Peek(1) // the farewell is on its way to a caller who has not read it
	require.NoError(t, err)
	ask("DISLIKE")
	status, body = answer()
	require.Equal(t, http.StatusRequestTimeout, status)
	require.Contains(t, body, "nothing was changed")
	_, err = answers.ReadByte()
	require.ErrorIs(t, err, io.EOF, "and then it is closed")
	require.NoError(t, conn.Close())
	require.NoError(t, <-stopped)
	require.EqualValues(t, 1, sets.Load(), "what came after the farewell was carried out")
}

// A caller who keeps a connection without using it is not troubled.
func TestAnIdleConnectionIsClosedForGood(t *testing.T) {
	t.Parallel()
	s := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 20 * time.Second })
	_, err := s.as(t, "alice").SetReaction(t.Context(), like("cat"))
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, s.stop())
	require.Less(t, time.Since(began), 20*time.Second/idleShare+20*time.Second/partingShare, "callers hang up at the farewell")
}
