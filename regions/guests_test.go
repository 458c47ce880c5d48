package regions

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// R59: guests send one request from each of many networks. A signed-in user then sends the same request.
func TestGuestsLeaveRoomForSignedInUser(t *testing.T) {
	t.Parallel()
	const latency = 400 * time.Millisecond
	ids := make([]string, rpc.MaxBatch)
	for i := range ids {
		ids[i] = fmt.Sprintf(`"@-%d"`, i) // each client replaces the @
	}
	page := `{"videoIds":[` + strings.Join(ids, ",") + `]}`

	for name, test := range map[string]struct {
		method, target, body string
		guests               int
		capacity             int // the calls that the database serves at once
	}{
		"erasures":      {http.MethodDelete, "/v1/me", "", 20, 2},
		"writes":        {http.MethodDelete, "/v1/videos/cat/reaction", "", 900, 300},
		"lists":         {http.MethodGet, "/v1/me/reactions", "", 40, 3},
		"own reactions": {http.MethodPost, "/v1/reactions:batchGet", page, 150, 50},
		"counts":        {http.MethodPost, "/v1/reaction-counts:batchGet", page, 150, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newIdleNode(t, func(cfg *Config, _ *Deps) {
				cfg.Auth.Visitors = true
				cfg.Limits.Erasures = 10
			})
			running := make(chan struct{}, test.capacity)
			query := func(ctx context.Context) error {
				running <- struct{}{}
				time.Sleep(latency)
				<-running
				return ctx.Err()
			}
			n.store.BeforeGet = query
			n.store.BeforeCount = query
			n.store.BeforeSet = func(ctx context.Context, _ storage.Set) error { return query(ctx) }

			succeeds := func(client int, token string) bool {
				body := strings.ReplaceAll(test.body, "@", fmt.Sprint(client))
				r := httptest.NewRequestWithContext(t.Context(), test.method, test.target, strings.NewReader(body))
				r.RemoteAddr = fmt.Sprintf("[2001:db8:%x::1]:1", client)
				r.Header.Set("Authorization", "Bearer "+token)
				r.Header.Set("Content-Type", "application/json")

				w := httptest.NewRecorder()
				n.publicHTTP.Handler.ServeHTTP(w, r)
				return w.Code == http.StatusOK
			}

			visitor, err := n.auth.IssueVisitorToken("")
			require.NoError(t, err)
			var guests sync.WaitGroup
			for guest := range test.guests {
				guests.Go(func() { succeeds(guest, visitor) })
			}
			time.Sleep(latency / 4)

			began := time.Now()
			served := succeeds(test.guests, mintClaims(t, auth.Claims{Subject: "ann"}))
			requireGuard(t, served && time.Since(began) <= 2*latency, name)

			guests.Wait()
			require.True(t, succeeds(0, visitor), "%s of a visitor after the flood", name)
		})
	}
}
