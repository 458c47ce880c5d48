package relay

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"go.uber.org/zap"
)

// webhookTimeout bounds one POST. Standard Webhooks recommends 15 to 30 s.
const webhookTimeout = 30 * time.Second

// webhook posts one event at a time, signed as Standard Webhooks specifies.
type webhook struct {
	url    string
	signer *standardwebhooks.Webhook
	client *http.Client
	log    *zap.Logger
}

// NewWebhook returns a target that posts to a URL. It fails only if the secret is malformed.
func NewWebhook(to *url.URL, secret string, log *zap.Logger) (Target, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
	if err != nil || len(key) < 24 { // the minimum of Standard Webhooks
		return nil, errors.New(`want whsec_ and at least 24 bytes in base64, such as LIKEWISE_WEBHOOK_SECRET=whsec_$(openssl rand -base64 32)`)
	}

	signer, err := standardwebhooks.NewWebhookRaw(key)
	if err != nil {
		return nil, err
	}

	return &webhook{url: to.String(), signer: signer, log: log, client: &http.Client{
		// Without pings, retries would reuse a dead HTTP/2 connection.
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, HTTP2: &http.HTTP2Config{SendPingTimeout: webhookTimeout}},
		Timeout:   webhookTimeout,
		// A redirect could send users' reactions to another host, or turn the POST into a GET that succeeds.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Deliver implements Target.
func (w *webhook) Deliver(ctx context.Context, events []Event) error {
	for _, event := range events {
		if err := retry(ctx, w.log, "posting to the webhook", func() error { return w.post(ctx, event) }); err != nil {
			return err
		}
	}
	return nil
}

// post signs each attempt anew, because receivers refuse an old timestamp.
func (w *webhook) post(ctx context.Context, event Event) error {
	now := time.Now()
	signature, err := w.signer.Sign(event.ID, now, event.Body)
	if err != nil {
		return fmt.Errorf("sign event %s: %w", event.ID, err)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(event.Body))
	if err != nil {
		return withoutURL(err)
	}

	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(standardwebhooks.HeaderWebhookID, event.ID)
	req.Header.Set(standardwebhooks.HeaderWebhookTimestamp, strconv.FormatInt(now.Unix(), 10))
	req.Header.Set(standardwebhooks.HeaderWebhookSignature, signature)

	resp, err := w.client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // the client reuses a connection only after the whole reply

	if resp.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("event %s got status 401: check that the receiver has the same LIKEWISE_WEBHOOK_SECRET", event.ID)
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("event %s got status %d, want 2xx", event.ID, resp.StatusCode)
	}

	return nil
}

// withoutURL removes the URL from an error, because a webhook's URL often holds a secret.
func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}

// Close implements Target.
func (w *webhook) Close() { w.client.CloseIdleConnections() }
