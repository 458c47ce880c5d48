// Package relay follows the change log through a node's API, and delivers the changes to Kafka or to a webhook.
//
// [Command] is "likewise relay". A [Reader] reads pages. A [Relay] delivers each page to a [Target], and then saves its
// position in a file. Within a page, it saves the ids of the delivered events each second, and when it stops. So delivery
// is at least once. Events that a webhook refuses can go to a dead-letter file, which [Resend] sends again.
package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

// saveInterval is the time between two saves within a page.
const saveInterval = time.Second

// Relay delivers the changes of a reader, and keeps the reader's position in a cursor file.
type Relay struct {
	reader *Reader
	path   string // the cursor file
	lock   *os.File
	asOf   atomic.Int64 // the time of the saved position, in Unix microseconds

	target           Target
	deadLetters      deadLetterFile // if empty, the relay sets nothing aside
	continueAtOldest bool

	state     checkpoint
	savedAt   time.Time
	suspects  map[string]suspect // by event id
	delivered int                // the events that the target has acknowledged since Open
}

// Open locks the cursor file, and moves the reader to the saved position.
// If the file does not exist, Open saves the reader's position, so that a restart begins at the same change.
func Open(ctx context.Context, path string, reader *Reader) (*Relay, error) {
	lock, err := lockFile(path+".lock", syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("another relay uses %s: stop that relay, or name another file", path)
	}
	if err != nil {
		return nil, err
	}

	r := &Relay{reader: reader, path: path, lock: lock, suspects: map[string]suspect{}}
	r.state.Finished = map[string]bool{}
	r.asOf.Store(time.Now().UnixMicro())
	if err := r.resume(ctx); err != nil {
		r.Close()
		return nil, err
	}

	return r, nil
}

func (r *Relay) resume(ctx context.Context) error {
	switch err := r.state.read(r.path); {
	case errors.Is(err, fs.ErrNotExist):
		if r.reader.Position.Now {
			// The relay needs only the cursor: a page that starts now has no changes.
			// If the call fails, the relay saves the start time, and Run retries.
			_, _ = r.reader.Read(ctx)
		}
	case err != nil:
		return err
	case r.state.Slots != r.reader.Position.Slots:
		return fmt.Errorf("%s follows other slots: give --slots %s, or name another file", r.path, r.state.Slots)
	default:
		r.reader.Position = r.state.Position
		r.reader.Log.Info("the cursor file exists, so --from is unused")
	}

	return r.save(r.reader.Position)
}

// Close unlocks the cursor file.
func (r *Relay) Close() { r.lock.Close() }

// Lag returns the metric of the relay's lag.
func (r *Relay) Lag() prometheus.GaugeFunc {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_relay_lag_seconds",
		Help: "The target has acknowledged every change older than this. A high value means that the target or the node is down or slow.",
	}, func() float64 { return max(0, time.Since(time.UnixMicro(r.asOf.Load())).Seconds()) })
}

// Run delivers changes until ctx ends, and then saves its progress.
// It returns an error if the node refuses the position, if the receiver wants no more events, or if a file cannot be written.
func (r *Relay) Run(ctx context.Context, target Target) (err error) {
	r.target = target

	for err == nil && ctx.Err() == nil {
		err = r.relayPage(ctx)
		if err != nil {
			err = r.resetAfterGap(ctx, err)
		}
	}
	if ctx.Err() != nil {
		err = nil
	}

	return errors.Join(err, r.save(r.state.Position))
}

// relayPage saves the position also after an empty page. Otherwise an idle relay would restart with an expired cursor.
func (r *Relay) relayPage(ctx context.Context) error {
	fromOldest := r.reader.Position.isOldest()
	events, err := nextEvents(ctx, r.reader)
	if err != nil {
		return err
	}

	if fromOldest {
		if err := r.saveStartTime(events); err != nil {
			return err
		}
	}

	if err := r.checkSeen(ctx); err != nil {
		return err
	}

	for rest := events; len(rest) > 0; {
		size := min(len(rest), r.target.BatchSize())
		batch := slices.DeleteFunc(slices.Clone(rest[:size]), func(e Event) bool { return r.state.Finished[e.ID] })
		rest = rest[size:]
		if len(batch) == 0 {
			continue
		}

		if err := r.deliver(ctx, batch, rest); err != nil {
			return fmt.Errorf("deliver changes: %w", err)
		}
	}

	for _, event := range events {
		delete(r.state.Finished, event.ID)
	}
	if len(r.state.Finished) == 0 || len(events) == 0 && r.reader.CaughtUp {
		clear(r.state.Finished) // the log no longer has these events, or --cause has changed
		r.state.Seen = ""
	}

	return r.save(r.reader.Position)
}

// checkSeen returns cursor-rewound if a restore has lost events that the relay has sent beyond its saved position.
func (r *Relay) checkSeen(ctx context.Context) error {
	if r.state.Seen == "" {
		r.state.Seen = r.reader.Position.Cursor
		return nil
	}

	reader := *r.reader
	reader.Position.Cursor = r.state.Seen
	reader.CaughtUp = false

	_, err := reader.Next(ctx)
	if _, rewound := rewoundTo(err); rewound {
		return err
	}
	return nil
}

// resetAfterGap sends stream.reset and moves the reader, if the relay may continue after cause. Otherwise it returns cause.
func (r *Relay) resetAfterGap(ctx context.Context, cause error) error {
	next := Position{Slots: r.state.Slots}
	asOf, rewound := rewoundTo(cause)

	switch {
	case rewound:
		next.Time = cmp.Or(r.state.Time, asOf) // the rewound cursor may be ahead of undelivered events
	case r.continueAtOldest && isUnusablePosition(cause) && !r.state.isOldest():
		asOf = cmp.Or(r.state.Time, time.Now()).UTC()
	default:
		return cause
	}

	r.reader.Log.Warn("the stream has a gap: sending stream.reset", zap.Error(cause), zap.Time("as_of", asOf))
	reset := resetEvent(asOf)
	if r.deadLetters != "" {
		if err := r.deadLetters.archive(ctx, reset, r.reader.Log); err != nil {
			return err
		}
	}

	if err := r.deliver(ctx, []Event{reset}, nil); err != nil {
		return err
	}

	clear(r.suspects)
	delete(r.state.Finished, reset.ID)
	r.state.Seen = ""
	r.reader.Position = next

	return r.save(next)
}

// saveStartTime replaces the saved position "oldest" with the time at which the first page begins. If retention deletes
// that page before its delivery, a restarted relay then gets cursor-expired, and does not skip the page silently.
func (r *Relay) saveStartTime(firstPage []Event) error {
	start := Position{Slots: r.reader.Position.Slots, Time: r.reader.Position.Time}
	for _, event := range firstPage {
		if at := event.Change.GetTime().AsTime(); at.Before(start.Time) {
			start.Time = at
		}
	}

	return r.save(start)
}

func nextEvents(ctx context.Context, reader *Reader) ([]Event, error) {
	changes, err := reader.Next(ctx)
	if err != nil {
		return nil, err
	}

	events := make([]Event, len(changes))
	for i, change := range changes {
		if events[i], err = changeEvent(change); err != nil {
			return nil, err
		}
	}

	return events, nil
}

// finish records that events are delivered, or are in the dead-letter file.
func (r *Relay) finish(events ...Event) error {
	for _, event := range events {
		r.state.Finished[event.ID] = true
		delete(r.suspects, event.ID)
	}

	if time.Since(r.savedAt) < saveInterval {
		return nil
	}
	return r.save(r.state.Position)
}

func (r *Relay) save(position Position) error {
	r.state.Position = position
	r.savedAt = time.Now()

	data, err := json.Marshal(r.state)
	if err != nil {
		return err
	}
	if err := replaceFile(r.path, data); err != nil {
		return fmt.Errorf("save the position in --cursor-file: %w", err)
	}

	if !position.Time.IsZero() {
		r.asOf.Store(position.Time.UnixMicro())
	}
	return nil
}
