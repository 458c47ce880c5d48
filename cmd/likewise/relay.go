package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/relay"
)

type relayCmd struct {
	To            *url.URL `required:"" placeholder:"URL" help:"Deliver to a webhook at https://host/path, or to kafka://broker:9092/topic."`
	CursorFile    string   `required:"" placeholder:"FILE" type:"path" help:"Keep the position in this file. Give each relay its own file, in a writable directory that survives restarts."`
	From          string   `default:"now" help:"Without a cursor file, start at now, oldest, an age such as 1h, or an RFC 3339 time. Default ${default}."`
	WebhookSecret string   `placeholder:"SECRET" help:"Sign webhooks with this secret: whsec_ and at least 24 bytes in base64. Give it in the environment."`
	MetricsListen string   `placeholder:"ADDR" help:"Serve the relay's lag at /metrics on this host:port. Default: no metrics."`
	streamFlags
	kafkaFlags
}

func (*relayCmd) Help() string {
	return `Deliver each change at least once, and continue from the cursor file after a restart. The relay retries an unreachable node or target without end, and skips no change. If a restore has lost delivered changes, the relay sends the event stream.reset and continues.

Example, while a demo runs:
  LIKEWISE_WEBHOOK_SECRET=whsec_… likewise relay --cursor-file mail.cursor --from now --cause user --to https://example.com/hooks/likes`
}

// check implements checker. Its errors never quote --to, which may hold a secret.
func (c *relayCmd) check() error {
	var err error
	switch {
	case c.To == nil: // the parser reports a missing or malformed URL
	case c.To.Hostname() == "" || !slices.Contains([]string{"http", "https", "kafka"}, c.To.Scheme):
		err = wrongf("to", "want https://host/path or kafka://broker:9092/topic")
	case c.To.Scheme != "kafka":
		_, err = relay.NewWebhook(c.To, c.WebhookSecret, zap.NewNop())
		err = refused("webhook-secret", err)
	}
	return gather(err, c.checkStream(c.From))
}

func (c *relayCmd) Run(ctx context.Context, std streams) error {
	log := newLogger(std.err, "json", "info")
	reader, err := c.newReader(ctx, c.From, log)
	if err != nil {
		return err
	}
	// Open saves the first position. It must run before newTarget, which may wait for a broker.
	r, err := relay.Open(ctx, c.CursorFile, reader)
	if err != nil {
		return wrongf("cursor-file", "%w", err)
	}
	defer r.Close()
	if c.MetricsListen != "" {
		server, err := serveMetric(ctx, c.MetricsListen, r.Lag(), log)
		if err != nil {
			return err
		}
		defer server.Close() //nolint:errcheck // the process ends
	}
	target, err := c.newTarget(ctx, log)
	if err != nil {
		if errors.Is(err, context.Cause(ctx)) {
			return nil // a stop signal ended the wait for a broker
		}
		return err
	}
	defer target.Close()
	log.Info("relaying", zap.String("cursor_file", c.CursorFile), zap.String("slots", c.Slots))
	err = r.Run(ctx, target)
	if code := connect.CodeOf(err); code == connect.CodeOutOfRange || code == connect.CodeInvalidArgument {
		return &statusError{statusNo, fmt.Errorf("%w; to start anew, delete %s and give --from; a consumer with a copy must build it again", c.explainCall(err), c.CursorFile)}
	}
	return c.explainCall(err)
}

func (c *relayCmd) newTarget(ctx context.Context, log *zap.Logger) (relay.Target, error) {
	if c.To.Scheme == "kafka" {
		return c.newKafka(ctx, c.To, log)
	}
	return relay.NewWebhook(c.To, c.WebhookSecret, log)
}

// serveMetric serves one metric until the caller closes the server.
func serveMetric(ctx context.Context, addr string, metric prometheus.Collector, log *zap.Logger) (*http.Server, error) {
	ln, err := listen(ctx, listenTCP, "metrics-listen", addr)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(metric)
	server := &http.Server{Handler: promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), ReadHeaderTimeout: callTimeout}
	go server.Serve(ln) //nolint:errcheck // Serve fails only when the server is closed
	log.Info("serving metrics", zap.Stringer("metrics_listen", ln.Addr()))
	return server, nil
}
