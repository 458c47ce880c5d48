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
		target, err := NewWebhook(to, secret, zap.New(core))
		require.NoError(t, err)
		defer target.Close()

		statuses := []int{0, http.StatusFound, http.StatusTemporaryRedirect, http.StatusBadRequest, http.StatusBadGateway, http.StatusNoContent}
		var accepted []string
		began, previous := time.Now(), time.Now()
		hook, ok := target.(*webhook)
		require.True(t, ok)
		hook.client.Transport = roundTripFunc(func(req *http.Request) (*http.Response, error) {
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
			return &http.Response{StatusCode: status, Header: http.Header{"Location": {"/elsewhere"}}, Body: http.NoBody}, nil
		})
		require.NoError(t, target.Deliver(t.Context(), []Event{{ID: "a", Body: []byte("1")}, {ID: "b", Body: []byte("2")}}))
		require.Equal(t, []string{"a 1", "b 2"}, accepted)
		require.Less(t, logs.Len(), 70, "one line in five minutes, after the first few")
		require.Contains(t, logs.All()[logs.Len()-1].Message, "works again")
		for _, line := range logs.All() {
			require.NotContains(t, fmt.Sprint(line.ContextMap()), "hidden")
		}
	})
}

func TestWebhookReplacesDeadHTTP2Connection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		target, err := NewWebhook(&url.URL{Scheme: "http", Host: "site.example"}, secret, zap.NewNop())
		require.NoError(t, err)
		hook, ok := target.(*webhook)
		require.True(t, ok)
		transport, ok := hook.client.Transport.(*http.Transport)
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
