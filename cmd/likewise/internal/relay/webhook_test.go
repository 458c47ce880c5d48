package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// R27: the receiver fails for an hour in each way, which is longer than a signature is valid.
func TestWebhookSignsAndRetriesInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		verifier, err := standardwebhooks.NewWebhook(secret)
		require.NoError(t, err)
		core, logs := observer.New(zap.InfoLevel)
		to := &url.URL{Scheme: "https", Host: "site.example", Path: "/hidden", RawQuery: "key=hidden"}
		target, err := newWebhook(to, WebhookFlags{Secret: secret}, zap.New(core))
		require.NoError(t, err)
		defer target.Close()

		statuses := []int{0, http.StatusFound, http.StatusTemporaryRedirect, http.StatusBadRequest, http.StatusBadGateway, http.StatusNoContent}
		var accepted []string
		began, previous := time.Now(), time.Now()
		target.client.Transport = roundTripFunc(func(req *http.Request) (*http.Response, error) {
			require.Equal(t, to.String(), req.URL.String(), "no redirect is followed")
			payload, err := io.ReadAll(req.Body)
			require.NoError(t, err)
			require.NoError(t, verifier.Verify(payload, req.Header))
			require.LessOrEqual(t, time.Since(previous), time.Minute)
			previous = time.Now()
			status := statuses[time.Since(began)/time.Hour]
			switch status {
			case 0:
				return nil, errors.New("connection refused")
			case http.StatusNoContent:
				accepted = append(accepted, req.Header.Get("Webhook-Id")+" "+string(payload))
			}

			location := "/elsewhere"
			if status == http.StatusFound {
				location = `/"hidden%` // net/http quotes a malformed target in its error
			}
			return &http.Response{StatusCode: status, Header: http.Header{"Location": {location}}, Body: http.NoBody}, nil
		})

		r := newFixture(t).open(t, Position{})
		defer r.Close()
		r.target = target
		r.reader.Log = target.log

		require.NoError(t, r.deliver(t.Context(), []Event{{ID: "a", Body: []byte("1")}}, []Event{{ID: "b"}}))
		require.Equal(t, []string{"a 1"}, accepted)
		require.Less(t, logs.Len(), 80, "one line in five minutes, after the first few")
		require.Contains(t, logs.All()[logs.Len()-1].Message, "has accepted")
		for _, line := range logs.All() {
			require.NotContains(t, fmt.Sprint(line.ContextMap()), "hidden")
		}
	})
}

func TestRetryAfterReadsBothFormsUpToCap(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]time.Duration{
		"soon":                          0,
		"120":                           2 * time.Minute,
		"99999999999999999999":          time.Hour,
		"Sat, 01 Jan 2000 00:01:00 GMT": time.Minute,
		"Fri, 31 Dec 9999 00:00:00 GMT": time.Hour,
	} {
		require.Equal(t, want, retryAfter(http.Header{"Retry-After": {value}, "Date": {"Sat, 01 Jan 2000 00:00:00 GMT"}}), value)
	}
}

func TestWebhookReplacesDeadHTTP2Connection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		target, err := newWebhook(&url.URL{Scheme: "http", Host: "site.example"}, WebhookFlags{Secret: secret}, zap.NewNop())
		require.NoError(t, err)
		transport, ok := target.client.Transport.(*http.Transport)
		require.True(t, ok)
		transport.Proxy, transport.Protocols = nil, new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		var dials atomic.Int32
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			client, server := net.Pipe()
			context.AfterFunc(t.Context(), func() { server.Close() })
			go io.Copy(io.Discard, server) //nolint:errcheck // the server never replies
			return client, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		require.ErrorIs(t, target.Deliver(ctx, []Event{{ID: "a"}}), context.DeadlineExceeded)
		require.Greater(t, dials.Load(), int32(1))
	})
}
