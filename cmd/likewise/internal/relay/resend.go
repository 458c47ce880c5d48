package relay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
)

// Resend is the command "resend".
type Resend struct {
	DeadLetterFile string       `required:"" env:"LIKEWISE_DEAD_LETTER_FILE" placeholder:"FILE" help:"Send the events in this file of a relay."`
	To             string       `required:"" env:"LIKEWISE_TO" placeholder:"URL" help:"Deliver to the webhook at https://host/path."`
	Webhook        WebhookFlags `embed:""`
}

// Help implements kong.HelpProvider.
func (*Resend) Help() string {
	return `Remove each accepted event from the file, and exit with status 1 if events remain. Retry an unreachable receiver
without end. The relay can keep running.

Example:
  likewise resend --dead-letter-file mail.dead --to https://example.com/hooks/likes`
}

// Run sends the events that the file holds at the start.
func (c *Resend) Run(ctx context.Context, std cli.Streams) error {
	to, err := url.Parse(c.To)
	if err != nil || to.Hostname() == "" || to.Scheme != "http" && to.Scheme != "https" {
		return cli.Usagef("--to: want https://host/path")
	}

	target, err := newWebhook(to, c.Webhook, cli.NewLogger(std.Err, "json", zap.InfoLevel))
	if err != nil {
		return err
	}
	defer target.Close()

	c.DeadLetterFile = resolveLinks(c.DeadLetterFile)

	var stat syscall.Stat_t
	if err := syscall.Stat(c.DeadLetterFile, &stat); err != nil {
		return cli.WrapFlag("dead-letter-file", err)
	}
	if int(stat.Uid) != os.Geteuid() {
		return cli.Usagef("--dead-letter-file: run this command as the file's owner, so that the relay can still write the file")
	}

	return resend(ctx, deadLetterFile(c.DeadLetterFile), target)
}

func resend(ctx context.Context, file deadLetterFile, target *webhook) error {
	lock, err := file.lockResend()
	if err != nil {
		return err
	}
	defer lock.Close()

	lines, err := file.remove(nil) // also proves, before the first POST, that the file can be replaced
	if err != nil {
		return err
	}

	run := resender{target: target, finished: map[string]bool{}, blocked: map[string]bool{}}
	var remaining []string

	// A kill repeats at most one chunk. Each chunk rewrites the file, so a large file has larger chunks.
	for chunk := range slices.Chunk(lines, max(20, len(lines)/100)) {
		sendErr := run.send(ctx, chunk)
		remaining, err = file.remove(run.finished)
		if err := errors.Join(sendErr, err); err != nil {
			return err
		}
	}

	target.log.Info("finished", zap.Int("delivered_events", run.delivered))
	if len(remaining) > 0 {
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf("events that remain in %s: %d", file, len(remaining)))
	}
	return nil
}

// resender holds the progress of one resend.
type resender struct {
	target    *webhook
	finished  map[string]bool // the lines to remove
	blocked   map[string]bool // the keys of refused events; later changes of these keys stay in the file, in order
	delivered int
}

func (r *resender) send(ctx context.Context, lines []string) error {
	for _, line := range lines {
		event, err := parseEvent(strings.TrimSpace(line))
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
			r.target.log.Info("removing a torn line: the relay has not skipped its event")
			r.finished[line] = true
			continue
		case err != nil || event.ID == "":
			r.target.log.Warn("a line is not an event: correct or delete the line", zap.Error(err))
			continue
		case r.finished[line] || r.blocked[event.key()]:
			continue
		}

		err = r.target.Deliver(ctx, []Event{event})
		switch {
		case isRefusal(err):
			r.target.log.Warn("the receiver still refuses an event", zap.Error(err))
			r.blocked[event.key()] = true
		case err != nil:
			return err
		default:
			r.finished[line] = true
			r.delivered++
		}
	}

	return nil
}

// parseEvent parses a line of a dead-letter file. The event's change has only the video's id and the user's id.
func parseEvent(text string) (Event, error) {
	var parsed struct {
		Data struct{ ID, VideoID, UserID string }
	}
	err := json.NewDecoder(strings.NewReader(text)).Decode(&parsed)

	change := &likewisev1.Change{VideoId: parsed.Data.VideoID, UserId: parsed.Data.UserID}
	return Event{ID: parsed.Data.ID, Change: change, Body: []byte(text)}, err
}
