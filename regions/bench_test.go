package regions

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"likewise/regions/auth"
	"likewise/storage"
)

// BenchmarkButton measures the like button's three REST calls, with cached counts, and without a connection or a database.
func BenchmarkButton(b *testing.B) {
	page := "/v1/reaction-counts:batchGet?videoIds=video-0"
	for i := 1; i < 20; i++ {
		page += fmt.Sprint("&videoIds=video-", i)
	}
	noReactions := func(_ *Config, deps *Deps) {
		deps.ReadOwn = func(_ context.Context, page storage.Page) ([]storage.Own, error) {
			return make([]storage.Own, len(page.Keys)), nil
		}
	}
	signedIn := http.Header{"Authorization": {"Bearer " + mintClaims(b, auth.Claims{Subject: "ann"})}, "Content-Type": {"application/json"}}
	for name, r := range map[string]rawRequest{
		"public page":    {method: http.MethodGet, target: page, header: http.Header{}},
		"signed-in page": {method: http.MethodGet, target: page + "&ownReaction=true", header: signedIn},
		"keyed write":    {method: http.MethodPut, target: "/v1/videos/cat/reaction", header: signedIn, body: `{"reaction":"LIKE","idempotencyKey":"0123456789abcdef"}`},
	} {
		b.Run(name, func(b *testing.B) {
			handler := newIdleNode(b, noReactions).publicHTTP.Handler
			b.ReportAllocs()
			for b.Loop() {
				if w := r.serve(handler); w.Code != http.StatusOK {
					b.Fatal(w.Body)
				}
			}
		})
	}
}
