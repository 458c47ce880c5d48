package relay

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	likewisev1 "likewise/proto/likewise/v1"
)

// Event is one message for a target.
type Event struct {
	ID     string             // a repeated delivery has the same id
	Change *likewisev1.Change // nil for stream.reset, which goes to every Kafka partition
	Body   []byte             // JSON with the fields type, timestamp and data
}

// key identifies the video and the user of a change. The first slash ends the video's id.
func (e Event) key() string {
	return url.PathEscape(e.Change.GetVideoId()) + "/" + e.Change.GetUserId()
}

// Target receives the events of a relay.
type Target interface {
	// Deliver returns nil when the target has acknowledged every event. It retries until ctx ends, but returns
	// a webhook's refusal or status 410 at once.
	Deliver(ctx context.Context, events []Event) error
	// BatchSize returns the largest number of events that the target acknowledges together.
	BatchSize() int
	// Close closes the target's connections.
	Close()
}

// Marshal returns a change as one line of JSON.
func Marshal(change *likewisev1.Change) ([]byte, error) {
	data, err := protojson.Marshal(change)
	if err != nil {
		return nil, fmt.Errorf("encode change %s: %w", change.GetId(), err)
	}

	var compact bytes.Buffer // protojson adds spaces that differ between builds
	err = json.Compact(&compact, data)
	return compact.Bytes(), err
}

// changeEvent returns the event reaction.changed.
func changeEvent(change *likewisev1.Change) (Event, error) {
	data, err := Marshal(change)
	if err != nil {
		return Event{}, err
	}

	return Event{ID: change.GetId(), Change: change, Body: body("reaction.changed", change.GetTime().AsTime(), data)}, nil
}

// resetEvent returns the event stream.reset. The database has lost delivered changes, or has deleted unread changes.
// The relay had read the log up to asOf.
func resetEvent(asOf time.Time) Event {
	data := fmt.Appendf(nil, `{"asOf":%q}`, asOf.Format(time.RFC3339Nano))
	return Event{ID: fmt.Sprintf("reset-%d", asOf.UnixMicro()), Body: body("stream.reset", asOf, data)}
}

func body(kind string, at time.Time, data []byte) []byte {
	return fmt.Appendf(nil, `{"type":%q,"timestamp":%q,"data":%s}`, kind, at.Format(time.RFC3339Nano), data)
}
