package relay

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"go.uber.org/zap"
	"golang.org/x/net/http/httpguts"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
)

const (
	// webhookTimeout bounds one POST. Standard Webhooks recommends 15 to 30 s.
	webhookTimeout = 30 * time.Second
	// maxRetryAfter caps the header Retry-After, so that one wrong reply cannot pause the relay until its cursor expires.
	maxRetryAfter = time.Hour
)

// WebhookFlags say how the relay authenticates to a webhook's receiver.
type WebhookFlags struct {
	Secret       string   `name:"webhook-secret" env:"LIKEWISE_WEBHOOK_SECRET" placeholder:"SECRET" help:"Sign webhooks with this secret: whsec_ and at least 24 bytes in base64. Prefer the variable."`
	SecondSecret string   `name:"webhook-second-secret" env:"LIKEWISE_WEBHOOK_SECOND_SECRET" placeholder:"SECRET" help:"Add a signature with this secret, during a rotation."`
	Headers      []string `name:"webhook-headers" env:"LIKEWISE_WEBHOOK_HEADERS" sep:"none" placeholder:"LINES" help:"Send these headers, with one 'Name: value' on each line. Prefer the variable."`
}

// webhook posts one event at a time, signed as Standard Webhooks specifies. Its errors hold no secret.
// It is not safe for concurrent use.
type webhook struct {
	url     string
	headers http.Header
	signers []*standardwebhooks.Webhook
	client  *http.Client
	log     *zap.Logger

	notBefore time.Time // the end of the pause that the receiver asked for
}

// statusError is a receiver's reply with another status than 2xx.
type statusError struct {
	error
	status int
}

// newWebhook returns a target that posts to a URL. It fails only if a flag is malformed.
func newWebhook(to *url.URL, flags WebhookFlags, log *zap.Logger) (*webhook, error) {
	headers, err := parseHeaders(strings.Join(flags.Headers, "\n"))
	if err != nil {
		return nil, err
	}

	w := &webhook{url: to.String(), headers: headers, log: log, client: &http.Client{
		// Without pings, retries would reuse a dead HTTP/2 connection.
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, HTTP2: &http.HTTP2Config{SendPingTimeout: webhookTimeout}},
		Timeout:   webhookTimeout,
		// A redirect could send users' reactions to another host, or turn the POST into a GET that succeeds.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}

	if host := to.Hostname(); to.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		log.Warn("--to sends reactions and headers to another host without encryption: use https")
	}

	err = w.addSigner("webhook-secret", flags.Secret)
	if err == nil && flags.SecondSecret != "" {
		err = w.addSigner("webhook-second-secret", flags.SecondSecret)
	}

	return w, err
}

func (w *webhook) addSigner(flag, secret string) error {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
	if err != nil || len(key) < 24 { // the minimum of Standard Webhooks
		return cli.Usagef("--%s: want whsec_ and at least 24 bytes in base64, such as whsec_$(openssl rand -base64 32)", flag)
	}

	signer, err := standardwebhooks.NewWebhookRaw(key)
	w.signers = append(w.signers, signer)
	return err
}

// parseHeaders parses --webhook-headers. Its errors quote no malformed line, because the line may hold a password.
func parseHeaders(lines string) (http.Header, error) {
	reserved := regexp.MustCompile(`(?i)^(content-(type|length)|webhook-(id|timestamp|signature))$`)
	headers := http.Header{"Content-Type": {"application/json"}}

	for line := range strings.Lines(lines) {
		name, value, found := strings.Cut(strings.TrimSpace(line), ":")
		if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, cli.Usagef("--webhook-headers: want one 'Name: value' on each line")
		}
		if reserved.MatchString(name) {
			return nil, cli.Usagef("--webhook-headers: remove %s, which the relay sets", name)
		}

		headers.Add(name, strings.TrimSpace(value))
	}

	return headers, nil
}

// BatchSize implements Target.
func (*webhook) BatchSize() int { return 1 }

// Deliver implements Target.
func (w *webhook) Deliver(ctx context.Context, events []Event) error {
	return retry(ctx, w.log, "posting to the webhook", func() error {
		err := w.post(ctx, events[0])
		if isRefusal(err) {
			return backoff.Permanent(err)
		}
		return err
	})
}

// isRefusal reports whether err is a reply that the event's content may have caused.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[statusError](err)
	return ok && !slices.Contains([]int{
		http.StatusUnauthorized, http.StatusGone, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}, reply.status)
}

// post sends an event once. It first waits as long as the previous reply's Retry-After asks.
// It signs each attempt anew, because receivers refuse an old timestamp.
func (w *webhook) post(ctx context.Context, event Event) error {
	if !storage.Sleep(ctx, time.Until(w.notBefore)) {
		return ctx.Err()
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(event.Body))
	if err != nil {
		return withoutQuotes(err)
	}

	now := time.Now()
	signatures := make([]string, len(w.signers))
	for i, signer := range w.signers {
		signatures[i], err = signer.Sign(event.ID, now, event.Body)
		if err != nil {
			return fmt.Errorf("sign event %s: %w", event.ID, err)
		}
	}

	req.Host = w.headers.Get("Host") // net/http ignores a Host in req.Header
	req.Header = w.headers.Clone()
	req.Header.Set(standardwebhooks.HeaderWebhookID, event.ID)
	req.Header.Set(standardwebhooks.HeaderWebhookTimestamp, strconv.FormatInt(now.Unix(), 10))
	req.Header.Set(standardwebhooks.HeaderWebhookSignature, strings.Join(signatures, " "))

	resp, err := w.client.Do(req)
	if err != nil {
		return withoutQuotes(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // the client reuses a connection only after the whole reply

	if resp.StatusCode/100 == 2 {
		return nil
	}

	err = statusError{fmt.Errorf("event %s got status %d: %s", event.ID, resp.StatusCode, explainStatus(resp)), resp.StatusCode}
	if resp.StatusCode == http.StatusGone {
		return backoff.Permanent(cli.WithStatus(cli.StatusRefused, err))
	}

	if pause := retryAfter(resp.Header); pause > 0 {
		w.notBefore = time.Now().Add(pause)
		return fmt.Errorf("%w; waiting %s because of Retry-After", err, pause)
	}

	return err
}

// explainStatus returns advice for a status other than 2xx.
func explainStatus(resp *http.Response) string {
	target, err := resp.Location()

	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		return "check that the receiver has the same LIKEWISE_WEBHOOK_SECRET, and gets the headers that it needs"
	case resp.StatusCode == http.StatusGone:
		return "the receiver wants no more webhooks; to continue at this event, correct --to or the receiver, and run this command again"
	case resp.StatusCode/100 == 3 && err == nil:
		// The user, the query and each segment of the path may be a secret. The slashes show if --to lacks a final slash.
		path := regexp.MustCompile(`[^/]+`).ReplaceAllString(target.Path, "*")
		return fmt.Sprintf("the relay does not follow the redirect to %s://%s%s, so correct --to", target.Scheme, target.Host, path)
	default:
		return "want 2xx"
	}
}

// retryAfter returns the pause that a reply asks for, in seconds or as a date. Without a valid header, the pause is zero.
func retryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")

	until, err := http.ParseTime(value)
	if err != nil {
		seconds, _ := strconv.ParseInt(value, 10, 32) // zero for other text, and the largest int32 after an overflow
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}

	now, err := http.ParseTime(header.Get("Date")) // the receiver's clock may differ from the relay's
	if err != nil {
		now = time.Now()
	}

	return min(until.Sub(now), maxRetryAfter)
}

// withoutQuotes hides the quoted parts of an error, which may hold secrets. net/http quotes the webhook's URL,
// and the malformed parts of a reply, such as a redirect's target.
func withoutQuotes(err error) error {
	return errors.New(regexp.MustCompile(`"(\\.|[^"])*"`).ReplaceAllString(err.Error(), "(redacted)"))
}

// Close implements Target.
func (w *webhook) Close() { w.client.CloseIdleConnections() }
