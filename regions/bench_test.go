package regions

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/routing"
)

// emptyService answers nothing, over the same stack: what a count read out of
// the cache is measured against.
type emptyService struct {
	likewisev1connect.UnimplementedReactionServiceHandler
}

func (emptyService) GetCounts(_ context.Context, _ *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	return &likewisev1.GetCountsResponse{Counts: &likewisev1.Counts{}}, nil
}

// BenchmarkGetCounts compares GetCounts with an empty handler, both behind the
// same chain, HTTP/1.1 and Connect.
func BenchmarkGetCounts(b *testing.B) {
	store, table := testkit.NewStore(), &testkit.Routes{}
	top, err := routing.NewTopology(1, routing.Contiguous([]routing.Region{"here"}))
	require.NoError(b, err)
	table.Set(routing.SingleNode(top, routing.Node{Name: "n1", Region: "here"}))
	s, err := New(Config{Node: "n1", Region: "here", Listen: "127.0.0.1:0", Auth: auth.Config{Secret: testSecret}}, Deps{Store: store, Routes: table, Clock: store.Clock})
	require.NoError(b, err)
	b.Cleanup(s.counts.Close)
	b.Cleanup(s.Close)
	empty, err := New(Config{Node: "n1", Region: "here", Listen: "127.0.0.1:0", Auth: auth.Config{Secret: testSecret}}, Deps{Store: store, Routes: table, Clock: store.Clock, Service: emptyService{}})
	require.NoError(b, err)
	b.Cleanup(empty.counts.Close)
	b.Cleanup(empty.Close)
	for name, handler := range map[string]http.Handler{"cache": s.front.Handler, "empty": empty.front.Handler} {
		b.Run(name, func(b *testing.B) {
			server := httptest.NewServer(handler)
			defer server.Close()
			transport := &http.Transport{MaxIdleConnsPerHost: 64}
			defer transport.CloseIdleConnections()
			client := likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, server.URL)
			b.ReportAllocs()
			b.SetParallelism(16)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := client.GetCounts(b.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"}); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}
