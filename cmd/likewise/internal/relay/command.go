package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
)

// Command is the command "relay".
type Command struct {
	To               string `required:"" env:"LIKEWISE_TO" placeholder:"URL" help:"Deliver to a webhook at https://host/path, or to kafka://broker:9092/topic."`
	CursorFile       string `required:"" placeholder:"FILE" help:"Keep the position in this file. Give each relay its own file, in a writable directory that survives restarts."`
	From             string `default:"now" placeholder:"START" help:"If the cursor file does not exist yet, start at now, oldest, an age such as 1h, an RFC 3339 time, or an export's cursor."`
	DeadLetterFile   string `env:"LIKEWISE_DEAD_LETTER_FILE" placeholder:"FILE" help:"Move an event to this file if the webhook refuses it but accepts other events. Give each relay its own file. Without a file, a refused event stops all later events."`
	ContinueAtOldest bool   `help:"If the cursor has expired or belongs to another database, send stream.reset and continue at the oldest change."`
	MetricsListen    string `placeholder:"ADDR" help:"Serve the relay's lag and its number of dead letters at /metrics on this host:port."`
	StreamFlags
	Webhook WebhookFlags `embed:""`
	Kafka   kafkaFlags   `embed:"" group:"Kafka:"`
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return `Deliver each change at least once, and continue from the cursor file after a restart. Retry an unreachable node
or target without end. If a restore has lost delivered changes, send the event stream.reset and continue.

Example:
  likewise relay --cursor-file mail.cursor --dead-letter-file mail.dead --to https://example.com/hooks/likes`
}

// Run delivers changes until ctx ends.
func (c *Command) Run(ctx context.Context, std cli.Streams) error {
	c.CursorFile = resolveLinks(c.CursorFile)
	c.DeadLetterFile = resolveLinks(c.DeadLetterFile)

	log := cli.NewLogger(std.Err, "json", zap.InfoLevel)
	openTarget, err := c.parseTarget(log)
	if err != nil {
		return err
	}

	reader, node, err := c.NewReader(c.From, log)
	if err != nil {
		return err
	}
	defer node.Close()

	// Open saves the first position. It must run before openTarget, which may wait for a broker.
	relay, err := Open(ctx, c.CursorFile, reader)
	if err != nil {
		return cli.WrapFlag("cursor-file", err)
	}
	defer relay.Close()

	relay.continueAtOldest = c.ContinueAtOldest
	relay.deadLetters = deadLetterFile(c.DeadLetterFile)

	cursorInfo, _ := os.Stat(c.CursorFile)
	deadLetterInfo, _ := os.Stat(c.DeadLetterFile) // nil if the file is missing
	if os.SameFile(cursorInfo, deadLetterInfo) {
		return cli.Usagef("--dead-letter-file: name another file than --cursor-file")
	}
	if c.DeadLetterFile != "" {
		if err := relay.deadLetters.add(""); err != nil {
			return cli.WrapFlag("dead-letter-file", err)
		}
	}

	if c.MetricsListen != "" {
		server, err := serveMetrics(ctx, c.MetricsListen, log, relay.Lag(), relay.deadLetters.metric())
		if err != nil {
			return err
		}
		defer server.Close() //nolint:errcheck // the process ends
	}

	target, err := openTarget(ctx)
	if err != nil {
		if errors.Is(err, context.Cause(ctx)) {
			return nil // a stop signal ended the wait for a broker
		}
		return cli.Usagef("--to: %w", err)
	}
	defer target.Close()

	log.Info("relaying", zap.String("cursor_file", c.CursorFile), zap.String("slots", c.Slots))
	if err := relay.Run(ctx, target); err != nil {
		return explain(node, err)
	}

	log.Info("stopped", zap.Int("delivered_events", relay.delivered))
	return nil
}

// parseTarget checks the target's flags, and returns a function that connects to the target.
// Its errors never quote --to, which may hold a secret.
func (c *Command) parseTarget(log *zap.Logger) (func(context.Context) (Target, error), error) {
	to, err := url.Parse(c.To)
	if err != nil || to.Hostname() == "" || !slices.Contains([]string{"http", "https", "kafka"}, to.Scheme) {
		return nil, cli.Usagef("--to: want https://host/path or kafka://broker:9092/topic")
	}

	if to.Scheme == "kafka" {
		cfg, err := c.Kafka.config()
		return func(ctx context.Context) (Target, error) { return NewKafka(ctx, to, cfg, log) }, err
	}

	target, err := newWebhook(to, c.Webhook, log)
	return func(context.Context) (Target, error) { return target, nil }, err
}

// explain adds advice to the error that ended the relay.
func explain(node *cli.Node, err error) error {
	if isUnusablePosition(err) {
		// node.Explain would suggest --from, which has no effect while the cursor file exists.
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf(
			"%w; give --continue-at-oldest to send stream.reset, and then the changes that remain", err))
	}
	return node.Explain(err)
}

// serveMetrics serves metrics until the caller closes the server.
func serveMetrics(ctx context.Context, addr string, log *zap.Logger, metrics ...prometheus.Collector) (*http.Server, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, cli.WrapFlag("metrics-listen", err)
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics...)

	server := &http.Server{Handler: promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), ReadHeaderTimeout: cli.CallTimeout}
	go server.Serve(ln) //nolint:errcheck // Serve fails only when the server is closed
	log.Info("serving metrics", zap.Stringer("metrics_listen", ln.Addr()))

	return server, nil
}
