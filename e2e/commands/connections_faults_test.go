//go:build faults

package commands

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage/storagetest"
)

// R47: the node also migrates its database within the limit.
func TestConnectionLimitFailsNoCall(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "a node needs more connections to CockroachDB")

	for _, limit := range []struct{ role, flag int }{{4, 4}, {4, 20}, {3, 20}} {
		t.Run(fmt.Sprintf("%+v", limit), func(t *testing.T) {
			url := createRole(t, "limited", storagetest.EmptyURL(t), "GRANT likewise TO limited",
				fmt.Sprint("ALTER ROLE limited CONNECTION LIMIT ", limit.role))
			n := startNode(t, singleNode(url, "--max-connections", fmt.Sprint(limit.flag)))

			// The load outlasts the time for which the pools stop growing.
			load, cancel := context.WithTimeout(t.Context(), 7*time.Second)
			defer cancel()

			var clients errgroup.Group
			for range 40 {
				clients.Go(func() error { return likeAndRead(load, t, n) })
			}
			for load.Err() == nil {
				requireOutput(t, statusOK, "DISABLED", "video", "disable", rand.Text(), "--addr", n.ops)
				requireOutput(t, statusOK, "^OK", "status", "--addr", n.ops)
			}

			require.NoError(t, clients.Wait())
			require.NotContains(t, n.log.String(), "heartbeat to the primary failed")
			require.Equal(t, limit.role < limit.flag, strings.Contains(n.log.String(), "lower --max-connections"))
		})
	}
}

// likeAndRead sends writes and uncached reads until load ends, or until a call fails.
func likeAndRead(load context.Context, t *testing.T, n *running) error {
	client := apiclient.REST(t)

	for load.Err() == nil {
		token := devToken(rand.Text())

		for _, message := range []proto.Message{
			&likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_LIKE},
			&likewisev1.GetReactionRequest{VideoId: "cat"},
			&likewisev1.GetCountsRequest{VideoId: rand.Text()},
			&likewisev1.ListMyReactionsRequest{},
		} {
			if _, err := client.Send(t.Context(), apiclient.At(n.addr), apiclient.NewRequest(token, message)); err != nil {
				return err
			}
		}
	}
	return nil
}
