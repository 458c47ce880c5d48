package relay

import (
	"context"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
)

const (
	// maxSuspects bounds the memory of lookAhead. Beyond this number of events, lookAhead still sends each event, but
	// does not remember the refusal. So a later change of the same key can overtake the refused event.
	maxSuspects = 100_000
	// retriedSuspects is about how many refused events one lookAhead sends again. Without these retries, a bad event
	// would hold back the events that were refused during an outage.
	retriedSuspects = 10
	// confirmations is the number of refusals in a row that confirm a bad event. One refusal would not suffice if
	// one of several servers behind the webhook's URL is broken.
	confirmations = 3
)

// suspect describes an event that the receiver has refused, or that waits behind a refused event of the same key.
type suspect struct {
	refused   bool
	delivered int // the value of Relay.delivered at the event's first refusal

	// waited is true if an earlier event of the same key has held this event back. If that earlier event is set aside, the
	// key's order is already lost, so this event holds back no other. Otherwise each like and undo of a bad id would need
	// its own good event as proof.
	waited bool
}

// acceptedSince reports whether the receiver has refused the suspect, and has accepted another event since.
func (r *Relay) acceptedSince(s suspect) bool { return s.refused && r.delivered > s.delivered }

// deliver sends a batch until the target accepts it, or until the batch is in the dead-letter file. Only a webhook
// refuses a batch, and a webhook's batch is one event. later is the rest of the page.
//
// A refusal can mean a bad event or an outage. To tell which, deliver sends later events until the receiver accepts one.
// The event is bad if the receiver then still refuses the event.
func (r *Relay) deliver(ctx context.Context, batch, later []Event) error {
	event := batch[0]
	pauses := newBackOff()
	failures := failurelog.New(r.reader.Log, "the receiver refuses an event: retrying", "the receiver has accepted the event")

	refusalsLeft := confirmations
	if r.suspects[event.ID].refused {
		// The receiver has already refused this event in lookAhead. More POSTs for each bad event would delay the good events.
		refusalsLeft = 1
	}

	for ctx.Err() == nil {
		err := r.send(ctx, batch)
		if err == nil {
			failures.End()
		}
		if !isRefusal(err) {
			return err
		}

		known := r.suspects[event.ID]
		switch {
		case r.deadLetters == "" || event.Change == nil:
			failures.Record(err, zap.String("advice", "later events wait: correct the receiver, "+
				"or give --dead-letter-file, which sets aside any refused event except stream.reset"))
			storage.Sleep(ctx, pauses.NextBackOff())

		case r.acceptedSince(known):
			refusalsLeft--
			if refusalsLeft == 0 {
				return r.setAside(event, err)
			}

		default:
			failures.Record(err)
			r.suspects[event.ID] = suspect{refused: true, delivered: r.delivered, waited: known.waited}
			if err := r.lookAhead(ctx, event, later, pauses.NextBackOff()); err != nil {
				return err
			}
		}
	}

	return ctx.Err()
}

// send delivers a batch, and records that the target has accepted the batch.
func (r *Relay) send(ctx context.Context, batch []Event) error {
	if err := r.target.Deliver(ctx, batch); err != nil {
		return err
	}

	if r.suspects[batch[0].ID].refused {
		clear(r.suspects) // the receiver had an outage, so its other refusals prove nothing
	}

	r.delivered += len(batch)
	return r.finish(batch...)
}

func (r *Relay) setAside(event Event, refusal error) error {
	if err := r.deadLetters.add(string(event.Body) + "\n"); err != nil {
		return err
	}

	r.reader.Log.Warn(`moved an event to --dead-letter-file: correct the receiver, then run "likewise resend"`, zap.Error(refusal))
	return r.finish(event)
}

// lookAhead sends the events after a refused event, until the receiver accepts one. At the end of the log, it waits for
// new changes during the pause. It reads with a copy of the reader, so the relay later reads the same changes again.
func (r *Relay) lookAhead(ctx context.Context, refused Event, events []Event, pause time.Duration) (err error) {
	reader := *r.reader
	reader.CaughtUp = false
	blocked := map[string]bool{refused.key(): !r.suspects[refused.ID].waited} // a change must not overtake a change of the same key

	for {
		for _, event := range events {
			if r.state.Finished[event.ID] {
				continue
			}

			r.state.Seen = reader.Position.Cursor
			accepted, err := r.probe(ctx, event, blocked)
			if accepted || err != nil {
				return err
			}
		}

		if reader.CaughtUp {
			if pause <= 0 {
				return nil
			}
			pause -= pollInterval // the reader sleeps this long before the next page
		}

		events, err = nextEvents(ctx, &reader)
		if err != nil {
			return err
		}
	}
}

// probe sends one event for lookAhead, unless the event must wait. blocked holds the keys whose later events must wait.
func (r *Relay) probe(ctx context.Context, event Event, blocked map[string]bool) (accepted bool, _ error) {
	known, isSuspect := r.suspects[event.ID]
	due := !known.refused || r.acceptedSince(known) || rand.N(len(r.suspects)) < retriedSuspects //nolint:gosec // a sample

	if blocked[event.key()] {
		known.waited = true
	} else if due {
		err := r.send(ctx, []Event{event})
		if !isRefusal(err) {
			return err == nil, err
		}
		if r.acceptedSince(known) {
			return false, r.setAside(event, err)
		}

		known.refused = true
		known.delivered = r.delivered
	}

	if isSuspect || len(r.suspects) < maxSuspects {
		r.suspects[event.ID] = known
		if !known.waited {
			blocked[event.key()] = true
		}
	}
	return false, nil
}
