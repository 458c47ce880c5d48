package nodetest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/limits"
	"likewise/storage"
)

// R59: one HTTP/2 connection of a proxy carries the slow batches of many guests, and then a signed-in user's batch.
func TestGuestsCannotCloseProxyConnection(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.TrustedProxies, _ = limits.ParseProxies([]string{"127.0.0.1"}) })
		n.store.BeforeCount = func(context.Context) error {
			time.Sleep(900 * time.Millisecond)
			return nil
		}

		proxy := newH2CTransport(t)
		page := n.url("/v1/reaction-counts:batchGet?videoIds=" + strings.Join(inventedIDs(0), "&videoIds="))
		succeeds := func(token string) bool {
			r := httptest.NewRequest(http.MethodGet, page, nil)
			r.Header.Set("Authorization", "Bearer "+token)

			response, err := proxy.RoundTrip(r)
			if err != nil {
				return false
			}
			defer response.Body.Close()
			return response.StatusCode == http.StatusOK
		}

		var guests sync.WaitGroup
		for range 450 {
			guests.Go(func() { succeeds("invalid") })
			time.Sleep(time.Microsecond)
		}
		requireGuard(t, succeeds(mint(t, "ann")), "the node serves the signed-in user")

		guests.Wait()
		require.True(t, succeeds("invalid"), "a guest after the flood")
	})
}

// R59
func TestGuestsCannotInterruptStatement(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Auth.Visitors = true })
		finished := make(chan bool, 1)
		n.store.BeforeGet = func(ctx context.Context) error {
			finished <- storage.Sleep(ctx, time.Second)
			return nil
		}
		visitor, err := n.authenticator(t).IssueVisitorToken("")
		require.NoError(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, _ = clientOf(t, n.PublicAddr(), visitor).ListMyReactions(ctx, &likewisev1.ListMyReactionsRequest{})

		requireGuard(t, <-finished, "the statement runs to its end")
	})
}
