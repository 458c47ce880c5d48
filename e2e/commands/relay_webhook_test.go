package commands

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// R27
func TestRelayAuthenticatesAndObeysReceiver(t *testing.T) {
	const secondSecret = "whsec_hiddenhiddenhiddenhiddenhidden00"

	arrivals := make(chan time.Time, 3)
	f := newRelayFixture(t, func(post delivery) int {
		assert.NoError(t, post.verify(secondSecret)) //nolint:testifylint // require must not run in the server's goroutine
		assert.Equal(t, "Bearer hidden, a:b", post.request.Header.Get("Authorization"))
		assert.Equal(t, "site.example/hidden", post.request.Host+post.request.RequestURI)

		post.reply.Set("Location", "https://hidden:hidden@new.example/hidden/?hidden#hidden")
		post.reply.Set("Retry-After", "1") // without this header, the first pause is at most 750 ms
		arrivals <- time.Now()
		return []int{http.StatusFound, http.StatusGone, http.StatusOK}[len(arrivals)-1]
	})

	// The log is still empty, so this relay posts nothing.
	relay := f.start(t, "--to", "http://site.example")
	relay.stop()
	require.Contains(t, relay.log.String(), "without encryption")

	t.Setenv("LIKEWISE_WEBHOOK_SECOND_SECRET", secondSecret)
	t.Setenv("LIKEWISE_WEBHOOK_HEADERS_FILE", newFixtures(t).write(t, "headers", "Authorization: Bearer hidden, a:b\r\nHost: site.example\n"))
	t.Setenv("LIKEWISE_TO", f.args[len(f.args)-1]+"/hidden")
	f.args = f.args[:len(f.args)-2]

	requireLike(t, f.node, "cat", "anna")
	status, _, stderr := invoke(t, f.args...)
	require.Equal(t, statusRefused, status, stderr)
	require.Regexp(t, `(?s)redirect to https://new.example/\*/,.*status 410: the receiver wants no more webhooks`, stderr)
	require.NotRegexp(t, "hidden|without encryption", stderr)

	f.start(t)
	f.await(t, "anna")

	first := <-arrivals
	require.GreaterOrEqual(t, (<-arrivals).Sub(first), time.Second)
}
