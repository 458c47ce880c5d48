//go:build environments

package environments

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

const (
	webhookSecret = "whsec_dGhlIHNlY3JldCBvZiB0aGUgZXhhbXBsZSBzaXRlIQ=="
	forgedSecret  = "whsec_dGhlIHNlY3JldCBvZiBhbiBhdHRhY2tlciwgZ3Vlc3NlZA=="
)

// R27: the example site receives the webhook of a real relay.
func TestExampleSiteNotifiesAuthorOnceForEachPostAndUser(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t, cluster.Config{}), t.TempDir()
	site := sharedAddr(t)
	startExampleSite(t, site, n.Addr(), "LIKEWISE_WEBHOOK_SECRET="+webhookSecret)

	writeFile(t, dir, "likes.csv", "user_id,video_id,reaction,created_at\nIvan,post-1,LIKE,2019-05-01T12:00:00Z\n")
	require.Contains(t, n.cluster.Command(t, "import", filepath.Join(dir, "likes.csv"), "--database-url", n.cluster.Config.DatabaseURL), "1 changed")
	for _, click := range [][3]string{
		{"Anna", "post-1", "LIKE"},
		{"Anna", "post-1", "NONE"},
		{"Anna", "post-1", "LIKE"},
		{"Anna", "post-3", "LIKE"},
		{"maria", "post-1", "LIKE"}, // the author
		{"Bob", "post-1", "DISLIKE"},
		{"Bob", "unknown-post", "LIKE"},
		{"<Zoë>", "post-1", "LIKE"},
	} {
		n.cluster.Command(t, "set", click[1], click[2], "--addr", n.Addr(), "--token", token(t, click[0]))
	}
	for range 2 { // the second relay repeats every delivery
		relayWholeLog(t, n, "http://"+site+"/hooks/likes")
	}
	require.Equal(t, http.StatusUnauthorized, postLike(t, site, "Forger", forgedSecret, time.Now()))
	require.Equal(t, http.StatusUnauthorized, postLike(t, site, "Replayer", webhookSecret, time.Now().Add(-time.Hour)))
	require.Equal(t, http.StatusNoContent, postLike(t, site, "Signer", webhookSecret, time.Now()))

	const likedFirstPost = " liked your post “The night train to Narvik”"
	require.ElementsMatch(t, []string{"Anna" + likedFirstPost, "&#60;Zoë>" + likedFirstPost, "Signer" + likedFirstPost}, notificationsOf(t, site, "maria"))
	require.Equal(t, []string{"Anna liked your post “In praise of instant coffee”"}, notificationsOf(t, site, "tom"))
}

// relayWholeLog starts a new relay, and waits until the relay has delivered its first page.
func relayWholeLog(t *testing.T, n node, to string) {
	t.Helper()
	cursorFile := filepath.Join(t.TempDir(), "cursor")
	relay := startDaemon(t, process.Spec{
		Path: testcluster.Binary(t),
		Args: []string{"relay", "--addr", n.OpsAddr(), "--cursor-file", cursorFile, "--from", "oldest", "--to", to},
		Env:  []string{"LIKEWISE_JWT_SECRET=" + testcluster.Secret, "LIKEWISE_WEBHOOK_SECRET=" + webhookSecret},
	})
	relay.await(t, "the relay saves the first page's cursor", func() bool {
		position, _ := os.ReadFile(cursorFile)
		return strings.Contains(string(position), `"cursor"`)
	})
}

// postLike sends the site a webhook that says that a user liked post-1, and returns the reply's status.
func postLike(t *testing.T, site, user, secret string, signedAt time.Time) int {
	t.Helper()
	body := `{"type": "reaction.changed", "data": {"videoId": "post-1", "userId": "` + user + `", "reaction": "LIKE", "cause": "USER"}}`
	signer, err := standardwebhooks.NewWebhook(secret)
	require.NoError(t, err)
	signature, err := signer.Sign("id", signedAt, []byte(body))
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+site+"/hooks/likes", strings.NewReader(body))
	require.NoError(t, err)
	req.Header = http.Header{"Webhook-Id": {"id"}, "Webhook-Timestamp": {strconv.FormatInt(signedAt.Unix(), 10)}, "Webhook-Signature": {signature}}
	resp, err := (&http.Client{Timeout: wait.Timeout}).Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	return resp.StatusCode
}

// notificationsOf returns the notifications on the page that the site shows to an author.
func notificationsOf(t *testing.T, site, author string) (notifications []string) {
	t.Helper()
	page := run(t, "curl", "-sf", "--cookie", "example_user="+author, site)
	for _, item := range regexp.MustCompile(`<li>(.*?)</li>`).FindAllStringSubmatch(page, -1) {
		notifications = append(notifications, item[1])
	}
	return notifications
}
