package gateway

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	likewisev1 "likewise/proto/likewise/v1"
)

// jsonOptions makes protojson write fields whose value is zero, so that a reply shows 0 likes explicitly.
var jsonOptions = protojson.MarshalOptions{EmitDefaultValues: true} //nolint:gochecknoglobals // never modified

// appendJSON appends a message to dst in protobuf's JSON format. For speed, hand-written code encodes the replies of
// SetReaction, BatchGetCounts, WatchCounts and ListChanges. protojson would take a third of a batch read's CPU time.
func appendJSON(dst []byte, message proto.Message) ([]byte, error) {
	w := jsonWriter{buf: dst}
	switch m := message.(type) {
	case *likewisev1.SetReactionResponse:
		w.setReply(m)
	case *likewisev1.BatchGetCountsResponse:
		w.outcomes(m.GetOutcomes())
		w.enum(`,"dislikeMode":`, likewisev1.DislikeMode_name, int32(m.GetDislikeMode()))
		w.raw("}", "")
	case *likewisev1.WatchCountsResponse:
		w.outcomes(m.GetOutcomes())
		w.raw("}", "")
	case *likewisev1.ListChangesResponse:
		w.changesPage(m)
	default:
		w.message("", m)
	}
	return w.buf, w.err
}

// jsonWriter appends JSON to a buffer. The parameter prefix of its methods is literal JSON that precedes the value.
type jsonWriter struct {
	buf []byte
	err error

	// The videos of a page mostly share one as-of, so the writer remembers the last time and its text.
	lastTime *timestamppb.Timestamp
	lastText []byte
}

func (w *jsonWriter) setReply(m *likewisev1.SetReactionResponse) {
	w.enum(`{"reaction":`, likewisev1.Reaction_name, int32(m.GetReaction()))
	w.int64(`,"version":`, m.GetVersion())
	w.enum(`,"previousReaction":`, likewisev1.Reaction_name, int32(m.GetPreviousReaction()))
	w.raw(`,"changed":`, strconv.FormatBool(m.GetChanged()))
	w.string(`,"consistencyToken":`, m.GetConsistencyToken())
	w.counts(m.GetCounts())
	w.raw(`,"countsIncludeChange":`, strconv.FormatBool(m.GetCountsIncludeChange()))
	w.time(`,"committedAt":`, m.GetCommittedAt())
	w.raw("}", "")
}

// outcomes opens an object and writes its member "outcomes". The caller closes the object.
func (w *jsonWriter) outcomes(outcomes []*likewisev1.CountsOutcome) {
	w.raw(`{"outcomes":[`, "")
	for i, outcome := range outcomes {
		if i > 0 {
			w.raw(",", "")
		}

		w.string(`{"videoId":`, outcome.GetVideoId())
		w.counts(outcome.GetCounts())
		if failure := outcome.GetError(); failure != nil {
			w.message(`,"error":`, failure)
		}
		if own := outcome.GetOwnReaction(); own != nil {
			w.enum(`,"ownReaction":{"reaction":`, likewisev1.Reaction_name, int32(own.GetReaction()))
			w.int64(`,"version":`, own.GetVersion())
			w.raw("}", "")
		}
		if outcome.CountsMayLackOwnReaction != nil {
			w.raw(`,"countsMayLackOwnReaction":`, strconv.FormatBool(outcome.GetCountsMayLackOwnReaction()))
		}
		w.raw("}", "")
	}
	w.raw("]", "")
}

func (w *jsonWriter) changesPage(m *likewisev1.ListChangesResponse) {
	const changeBytes = 256 // enough for ids of the usual length, so that the buffer grows only once
	w.buf = slices.Grow(w.buf, changeBytes*len(m.GetChanges()))

	w.raw(`{"changes":[`, "")
	for i, c := range m.GetChanges() {
		if i > 0 {
			w.raw(",", "")
		}

		w.string(`{"id":`, c.GetId())
		w.string(`,"videoId":`, c.GetVideoId())
		w.string(`,"userId":`, c.GetUserId())
		w.enum(`,"previousReaction":`, likewisev1.Reaction_name, int32(c.GetPreviousReaction()))
		w.enum(`,"reaction":`, likewisev1.Reaction_name, int32(c.GetReaction()))
		w.int64(`,"version":`, c.GetVersion())
		w.time(`,"time":`, c.GetTime())
		w.enum(`,"cause":`, likewisev1.Cause_name, int32(c.GetCause()))
		w.raw("}", "")
	}

	w.string(`],"cursor":`, m.GetCursor())
	w.raw(`,"more":`, strconv.FormatBool(m.GetMore()))
	w.time(`,"asOf":`, m.GetAsOf())
	w.raw("}", "")
}

// counts writes the member "counts", unless c is nil.
func (w *jsonWriter) counts(c *likewisev1.Counts) {
	if c == nil {
		return
	}

	w.int64(`,"counts":{"likes":`, c.GetLikes())
	if c.Dislikes != nil {
		w.int64(`,"dislikes":`, c.GetDislikes())
	}
	w.time(`,"asOf":`, c.GetAsOf())
	w.enum(`,"source":`, likewisev1.CountSource_name, int32(c.GetSource()))
	w.raw(`,"disabled":`, strconv.FormatBool(c.GetDisabled()))
	w.raw("}", "")
}

func (w *jsonWriter) raw(prefix, value string) { w.buf = append(append(w.buf, prefix...), value...) }

// message writes any message with protojson.
func (w *jsonWriter) message(prefix string, m proto.Message) {
	if w.err == nil {
		w.buf, w.err = jsonOptions.MarshalAppend(append(w.buf, prefix...), m)
	}
}

// int64 writes n in quotes, because a JavaScript number cannot hold every int64.
func (w *jsonWriter) int64(prefix string, n int64) {
	w.raw(prefix, `"`)
	w.buf = append(strconv.AppendInt(w.buf, n, 10), '"')
}

func (w *jsonWriter) string(prefix, s string) {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			w.message(prefix, wrapperspb.String(strings.ToValidUTF8(s, "\uFFFD"))) // encoding/json would write "<" as six bytes
			return
		}
	}

	w.raw(prefix, `"`)
	w.raw(s, `"`)
}

// enum writes the name of an enum's value, or the number of a value that has no name.
func (w *jsonWriter) enum(prefix string, names map[int32]string, value int32) {
	if name, ok := names[value]; ok {
		w.string(prefix, name)
	} else {
		w.raw(prefix, strconv.Itoa(int(value)))
	}
}

// time writes t in RFC 3339 with 0, 3, 6 or 9 decimal places. If t is nil, it writes nothing, not even the prefix.
func (w *jsonWriter) time(prefix string, t *timestamppb.Timestamp) {
	if t == nil {
		return
	}

	w.raw(prefix, `"`)
	if last := w.lastTime; last != nil && last.GetSeconds() == t.GetSeconds() && last.GetNanos() == t.GetNanos() {
		w.buf = append(w.buf, w.lastText...)
		return
	}

	start := len(w.buf)
	w.buf = time.Unix(t.GetSeconds(), 0).UTC().AppendFormat(w.buf, time.RFC3339)

	if nanos := int64(t.GetNanos()); nanos > 0 {
		digits := 1e9 + nanos // keeps the leading zeros; the decimal point overwrites the extra digit 1
		for digits%1000 == 0 {
			digits /= 1000
		}

		point := len(w.buf) - len("Z")
		w.buf = append(strconv.AppendInt(w.buf[:point], digits, 10), 'Z')
		w.buf[point] = '.'
	}
	w.raw(`"`, "")

	w.lastTime = t
	w.lastText = w.buf[start:]
}
