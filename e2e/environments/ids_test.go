//go:build environments

package environments

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"likewise/deploy/local/cluster"
	likewisev1 "likewise/proto/likewise/v1"
)

// realIDs returns 30 video ids. The ids of a line would become equal if a program decoded, trimmed or normalized them.
func realIDs() []string {
	return []string{
		"/posts/über-uns/", "/posts/u\u0308ber-uns/", "/posts/%C3%BCber-uns/", "/posts/über-uns", "/Posts/Über-uns/",
		"https://example.com/watch?v=1&t=2;x#top", "https://example.com/watch?v=1",
		"a/b", "a%2Fb", "a%252Fb", "a//b", "x/../a/b",
		"c++ tips", "c   tips", " c++ tips ", "\ufeffc++ tips",
		"..", "/",
		"статьи/привет", "記事/こんにちは", "مقالات/مرحبا", "post-1:🎉",
		"100%", `C:\new\u0041`, `"Hi", it's <b>$HOME</b>`, "line\u2028break\ufffd",
		"gid://shop/Product/1", "cat/reaction-counts:batchGet", "--all",
		strings.Repeat("€", 85), // 255 bytes
	}
}

// R13. Each id has its own users, so two ids that shared a count would show too many likes.
func TestAnyIDIsLikedReadWatchedExportedAndImported(t *testing.T) {
	t.Parallel()
	n := startNode(t, cluster.Config{})
	require.Len(t, realIDs(), 30)
	for i, p := range []*reverseProxy{{addr: n.Addr()}, startNginx(t, n.Addr()), startHAProxy(t, n.Addr())} {
		t.Run([]string{"direct", "nginx", "HAProxy"}[i], func(t *testing.T) { likeReadAndWatch(t, p.rest(t, 1), int64(2*i)) })
	}
	for _, format := range []string{"csv", "jsonl"} {
		other := startNode(t, cluster.Config{})
		other.importFile(t, n.cluster.Command(t, "export", "--format", format, "--database-url", n.cluster.Config.DatabaseURL))
		requireLikes(t, (&reverseProxy{addr: other.Addr()}).rest(t, 1), 6)
	}

	file := []byte("user_id,video_id,reaction,created_at\n") // 100 of these ids do not fit in one request
	for i := range 100 {
		file = fmt.Appendf(file, "ann,%0255d,LIKE,2020-01-01\n", i)
	}
	n.importFile(t, string(file))
	require.Contains(t, verifyAll(t, n.cluster), "130 videos checked, 0 differ")
}

// likeReadAndWatch adds two likes to each id: one with the id in the body, and one with the id in the path.
func likeReadAndWatch(t *testing.T, c restClient, likesBefore int64) {
	t.Helper()
	stream, err := c.client.Get(c.url + "/v1/reaction-counts:watch?" + url.Values{"videoIds": realIDs()}.Encode())
	require.NoError(t, err)
	defer stream.Body.Close()
	want, watched := map[string]int64{}, map[string]int64{}
	for i, id := range realIDs() {
		vote, err := json.Marshal(map[string]string{"content_id": id, "action": "like"})
		require.NoError(t, err)
		for _, write := range []request{
			{method: http.MethodPost, path: "/v1/votes", body: string(vote)},
			{method: http.MethodPut, path: "/v1/videos/" + url.PathEscape(id) + "/reaction", body: likeBody},
		} {
			write.token = token(t, fmt.Sprint(t.Name(), write.method, i))
			_, err = c.do(t.Context(), write)
			require.NoError(t, err, id)
		}
		want[id] = likesBefore + 2
	}
	for lines := bufio.NewScanner(stream.Body); !maps.Equal(want, watched); {
		require.True(t, lines.Scan(), "the stream ended with the likes %v: %v", watched, lines.Err())
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			maps.Copy(watched, likesByID(t, []byte(data)))
		}
	}
	requireLikes(t, c, likesBefore+2)
}

// requireLikes reads each id with a request that nginx caches.
func requireLikes(t *testing.T, c restClient, want int64) {
	t.Helper()
	for _, id := range realIDs() {
		reply, err := c.do(t.Context(), request{path: "/v1/reaction-counts:batchGet?videoIds=" + url.QueryEscape(id)})
		require.NoError(t, err, id)
		require.Equal(t, map[string]int64{id: want}, likesByID(t, reply))
	}
}

// likesByID parses the reply to a batch read, or an event of a stream.
func likesByID(t *testing.T, data []byte) map[string]int64 {
	t.Helper()
	var reply likewisev1.BatchGetCountsResponse
	require.NoError(t, protojson.Unmarshal(data, &reply))
	likes := map[string]int64{}
	for _, outcome := range reply.GetOutcomes() {
		likes[outcome.GetVideoId()] = outcome.GetCounts().GetLikes()
	}
	return likes
}

func (n node) importFile(t *testing.T, content string) {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, dir, "reactions", content)
	n.cluster.Command(t, "import", filepath.Join(dir, "reactions"), "--database-url", n.cluster.Config.DatabaseURL)
}
