// Package relay follows the change log through a node's API, and delivers the changes to Kafka or to a webhook.
//
// [Command] is "likewise relay". A [Reader] reads pages. A [Relay] delivers each page to a [Target], and then saves its
// position in a file. So delivery is at least once: after a crash, the target receives at most one page again.
package relay

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
)

// Relay delivers the changes of a reader, and keeps the reader's position in a cursor file.
type Relay struct {
	reader *Reader
	path   string // the cursor file
	lock   *os.File
	asOf   atomic.Int64 // the time of the saved position, in Unix microseconds

	delivered int // the events that the target has acknowledged since Open
}

// Open locks the cursor file, and moves the reader to the saved position.
// If the file does not exist, Open saves the reader's position, so that a restart begins at the same change.
func Open(ctx context.Context, path string, reader *Reader) (*Relay, error) {
	lock, err := lockCursorFile(path)
	if err != nil {
		return nil, err
	}

	r := &Relay{reader: reader, path: path, lock: lock}
	r.asOf.Store(time.Now().UnixMicro())
	if err := r.resume(ctx); err != nil {
		r.Close()
		return nil, err
	}

	return r, nil
}

func (r *Relay) resume(ctx context.Context) error {
	switch saved, err := readCursorFile(r.path); {
	case errors.Is(err, fs.ErrNotExist):
		if r.reader.Position.Now {
			// The relay needs only the cursor: a page that starts now has no changes.
			// If the call fails, the relay saves the start time, and Run retries.
			_, _ = r.reader.Read(ctx)
		}
	case err != nil:
		return err
	case saved.Slots != r.reader.Position.Slots:
		return fmt.Errorf("%s follows other slots: give --slots %s, or name another file", r.path, saved.Slots)
	default:
		r.reader.Position = saved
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

// Run delivers changes until ctx ends, and then returns nil.
// It returns an error if the node refuses the position, or if the position cannot be saved.
func (r *Relay) Run(ctx context.Context, target Target) error {
	for ctx.Err() == nil {
		if err := r.relayPage(ctx, target); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// relayPage saves the position also after an empty page. Otherwise an idle relay would restart with an expired cursor.
func (r *Relay) relayPage(ctx context.Context, target Target) error {
	fromOldest := r.reader.Position.request().GetStart() == likewisev1.Start_OLDEST
	events, err := r.nextEvents(ctx)
	if err != nil {
		return err
	}

	if fromOldest {
		if err := r.saveStartTime(events); err != nil {
			return err
		}
	}

	if err := target.Deliver(ctx, events); err != nil {
		return fmt.Errorf("deliver changes: %w", err)
	}

	r.delivered += len(events)
	return r.save(r.reader.Position)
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

func (r *Relay) nextEvents(ctx context.Context) ([]Event, error) {
	changes, err := r.reader.Next(ctx)
	if asOf, ok := rewoundTo(err); ok {
		r.reader.Log.Warn("the database has lost delivered changes: sending stream.reset", zap.Time("as_of", asOf))
		r.reader.Position = Position{Slots: r.reader.Position.Slots, Time: asOf}
		return []Event{resetEvent(asOf)}, nil
	}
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

func (r *Relay) save(position Position) error {
	if err := writeCursorFile(r.path, position); err != nil {
		return fmt.Errorf("save the position in --cursor-file: %w", err)
	}

	if !position.Time.IsZero() {
		r.asOf.Store(position.Time.UnixMicro())
	}
	return nil
}
