package commands

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"

	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

const webhookSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

// delivery is one POST of a relay.
type delivery struct {
	Type string
	Data consumed

	id      string
	body    []byte
	request *http.Request
	reply   http.Header // the headers of the receiver's reply
}

// relayFixture is a real node and a webhook receiver, between which a test runs relay processes.
type relayFixture struct {
	node                 *running
	database, cursorFile string
	args                 []string // a relay's command line, which ends with --to and the receiver's URL

	mu         sync.Mutex
	deliveries []delivery // the deliveries that got status 200; guarded by mu
}

func acceptAll(delivery) int { return http.StatusOK }

// newRelayFixture starts the node and the receiver. The receiver verifies each signature, and replies with the status
// that script returns.
func newRelayFixture(t *testing.T, script func(delivery) int) *relayFixture {
	f := &relayFixture{database: storagetest.EmptyURL(t), cursorFile: filepath.Join(t.TempDir(), "cursor")}
	f.node = startNodeForChanges(t, f.database)

	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return // the test has killed the relay
		}

		post := delivery{id: req.Header.Get("Webhook-Id"), body: body, request: req, reply: w.Header()}
		assert.NoError(t, post.verify(webhookSecret))
		assert.NoError(t, json.Unmarshal(body, &post))

		status := script(post)
		if status == http.StatusOK {
			f.mu.Lock()
			f.deliveries = append(f.deliveries, post)
			f.mu.Unlock()
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(receiver.Close)

	f.args = []string{"relay", "--addr", f.node.ops, "--cursor-file", f.cursorFile, "--webhook-secret", webhookSecret, "--to", receiver.URL}
	return f
}

func (d delivery) verify(secret string) error {
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err != nil {
		return err
	}
	return verifier.Verify(d.body, d.request.Header)
}

// start starts a relay with more flags, and waits until the relay has saved its first position.
func (f *relayFixture) start(t *testing.T, flags ...string) *running {
	relay := startCommand(t, slices.Concat(f.args, flags)...)
	awaitText(t, relay.log, "relaying")
	return relay
}

// accepted returns the deliveries that got status 200, in order and with repeats.
func (f *relayFixture) accepted() []delivery {
	f.mu.Lock()
	defer f.mu.Unlock()

	return slices.Clone(f.deliveries)
}

// await waits until the receiver has accepted an event of a user, or an event of a type.
func (f *relayFixture) await(t *testing.T, userOrType string) {
	wait.Until(t, "the receiver accepts "+userOrType, func() bool {
		return slices.ContainsFunc(f.accepted(), func(d delivery) bool { return d.Data.UserID == userOrType || d.Type == userOrType })
	})
}
