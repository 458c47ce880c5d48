package relay

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// fixture is a node and a target in memory. Its cursor is an index into the log, and a page has two changes.
type fixture struct {
	path      string
	log       []*likewisev1.Change
	requests  []*likewisev1.ListChangesRequest
	onCall    func() error          // fails a call of the node
	onDeliver func()                // runs before and after the target receives each event
	reply     func(id string) error // if set, can refuse an event
	received  []string              // the events' ids
	logs      *observer.ObservedLogs
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{path: filepath.Join(t.TempDir(), "cursor"), onCall: func() error { return nil }, onDeliver: func() {}}
}

func (f *fixture) write(ids ...string) {
	for _, id := range ids {
		f.log = append(f.log, &likewisev1.Change{Id: id, UserId: id[:1], Time: timestamppb.Now(), Cause: likewisev1.Cause_USER})
	}
}

func (f *fixture) ListChanges(_ context.Context, req *likewisev1.ListChangesRequest) (*likewisev1.ListChangesResponse, error) {
	f.requests = append(f.requests, req)
	if err := f.onCall(); err != nil {
		return nil, err
	}
	from, _ := strconv.Atoi(req.GetCursor())
	for from < len(f.log) && (req.GetStart() == likewisev1.Start_NOW || f.log[from].GetTime().AsTime().Before(req.GetStartTime().AsTime())) {
		from++
	}
	to := min(from+2, len(f.log))
	return &likewisev1.ListChangesResponse{
		Changes: slices.Clone(f.log[from:to]), Cursor: strconv.Itoa(to), More: to < len(f.log), AsOf: timestamppb.Now(),
	}, nil
}

func (f *fixture) Deliver(_ context.Context, events []Event) error {
	for _, event := range events {
		if f.reply != nil {
			if err := f.reply(event.ID); err != nil {
				return err
			}
		}

		f.onDeliver()
		f.received = append(f.received, event.ID)
		f.onDeliver()
	}
	return nil
}

func (*fixture) BatchSize() int { return 1 }

func (*fixture) Close() {}

func (f *fixture) open(t *testing.T, from Position) *Relay {
	t.Helper()
	core, logs := observer.New(zap.InfoLevel)
	f.logs, from.Slots = logs, "0-127"
	r, err := Open(t.Context(), f.path, &Reader{Client: f, Position: from, Log: zap.New(core)})
	require.NoError(t, err)
	return r
}

// run runs and closes a relay. A hook kills the relay with runtime.Goexit, after which no code of the relay runs.
func (f *fixture) run(t *testing.T, r *Relay, duration time.Duration) (err error) {
	t.Helper()
	defer r.Close()
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	var process sync.WaitGroup
	process.Go(func() { err = r.Run(ctx, f) })
	process.Wait()
	return err
}

func rewoundError(t *testing.T, asOf time.Time) error {
	t.Helper()
	err := connect.NewError(connect.CodeFailedPrecondition, errors.New("rewound"))
	detail, detailErr := connect.NewErrorDetail(&likewisev1.CursorRewound{AsOf: timestamppb.New(asOf)})
	require.NoError(t, detailErr)
	err.AddDetail(detail)
	return err
}

// R27: a kill in a call follows a save, and a kill after a page's last event precedes a save.
func TestRelayKilledAtEachStepMissesNothing(t *testing.T) {
	t.Parallel()
	for name, from := range map[string]func() Position{
		"now":    func() Position { return Position{Now: true, Time: time.Now()} },
		"an age": func() Position { return Position{Time: time.Now().Add(-time.Minute)} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for killAt := range 9 { // three calls, and two steps for each of three events
				synctest.Test(t, func(t *testing.T) {
					f := newFixture(t)
					f.write("before the start")
					storage.Sleep(t.Context(), time.Hour)
					r := f.open(t, from())
					f.write("a", "b", "c")
					steps := 0
					f.onDeliver = func() {
						if steps++; steps == killAt+1 {
							runtime.Goexit()
						}
					}
					f.onCall = func() error { f.onDeliver(); return nil }
					require.NoError(t, f.run(t, r, time.Minute))
					require.Equal(t, killAt+1, steps, "the relay was killed")

					require.NoError(t, os.WriteFile(f.path+".tmp", make([]byte, 1000), 0o600)) // as after a kill during a save
					f.write("d")
					storage.Sleep(t.Context(), time.Hour)
					require.NoError(t, f.run(t, f.open(t, from()), time.Millisecond))
					require.LessOrEqual(t, len(f.received), 4+2, "at most one page is repeated")
					require.Equal(t, []string{"a", "b", "c", "d"}, slices.Compact(slices.Sorted(slices.Values(f.received))), "killed at step %d", killAt)
				})
			}
		})
	}
}

// The node refuses a start time before its oldest change, but never refuses the start OLDEST.
func TestRelayFromOldestRestartsAtTimeOfUndeliveredFirstPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		oldest := time.Now().UTC()
		f.write("a")
		storage.Sleep(t.Context(), time.Hour)
		f.write("b", "c")
		f.onDeliver = runtime.Goexit
		require.NoError(t, f.run(t, f.open(t, Position{}), time.Second))
		f.onDeliver = func() {}
		require.NoError(t, f.run(t, f.open(t, Position{}), time.Second))
		require.Equal(t, oldest, f.requests[1].GetStartTime().AsTime())
		require.Equal(t, 1, f.logs.FilterMessageSnippet("--from is unused").Len())
		require.Equal(t, []string{"a", "b", "c"}, f.received)
	})
}

func TestRelayFromNowMissesNothingWhileNodeIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		began := time.Now()
		f.onCall = func() error {
			if time.Since(began) < time.Hour {
				return connect.NewError(connect.CodeUnavailable, errors.New("down"))
			}
			if len(f.received) > 0 {
				runtime.Goexit()
			}
			return nil
		}
		r := f.open(t, Position{Now: true, Time: began})
		f.write("a")
		require.NoError(t, f.run(t, r, time.Hour+2*time.Minute))
		require.Equal(t, []string{"a"}, f.received)
		require.Less(t, f.logs.Len(), 20, "the failure, a count every five minutes, and the recovery")
	})
}

func TestRelayRetriesOrExitsByErrorCode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		code  connect.Code
		call  int // the call that fails
		exits bool
	}{
		{connect.CodeUnavailable, 1, false},
		{connect.CodeResourceExhausted, 1, false},
		{connect.CodeUnauthenticated, 1, true},
		{connect.CodeUnauthenticated, 2, false},
		{connect.CodePermissionDenied, 1, true},
		{connect.CodeOutOfRange, 2, true},
		{connect.CodeInvalidArgument, 2, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.write("a", "b", "c")
			f.onCall = func() error {
				if len(f.requests) == tt.call {
					return connect.NewError(tt.code, errors.New("refused"))
				}
				return nil
			}
			err := f.run(t, f.open(t, Position{}), time.Second)
			require.Equal(t, tt.exits, err != nil, "%v: %v", tt, err)
			if !tt.exits {
				require.Equal(t, []string{"a", "b", "c"}, f.received, tt)
			}
		})
	}
}

func TestRelaySendsResetAndContinues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.write("lost")
		require.NoError(t, f.run(t, f.open(t, Position{}), time.Second))
		asOf := time.Now().UTC()
		f.log = nil
		f.write("a")
		rewound := rewoundError(t, asOf)
		f.onCall = func() error {
			if len(f.received) < 2 && f.requests[len(f.requests)-1].GetCursor() != "" {
				return rewound
			}
			return nil
		}
		f.onDeliver = runtime.Goexit // a kill must not lose the reset
		require.NoError(t, f.run(t, f.open(t, Position{}), time.Second))
		f.onDeliver, f.requests = func() {}, nil
		f.reply = func(string) error { // no change may overtake a refused reset
			f.reply = nil
			return statusError{errors.New("refused"), 500}
		}
		r := f.open(t, Position{})
		r.deadLetters = deadLetterFile(f.path + ".dead")
		require.NoError(t, f.run(t, r, time.Second))
		require.Equal(t, 1, f.logs.FilterFieldKey("advice").Len())

		reset := resetEvent(asOf)
		require.Equal(t, []string{"lost", reset.ID, "a"}, f.received)
		require.Equal(t, "0-127", f.requests[1].GetSlots())
		require.WithinRange(t, f.requests[1].GetStartTime().AsTime(), asOf.Add(-pollInterval), asOf, "the saved position")
		require.JSONEq(t, `{"type": "stream.reset", "timestamp": "2000-01-01T00:00:01Z", "data": {"asOf": "2000-01-01T00:00:01Z"}}`, string(reset.Body))
	})
}

func TestRelayLagStaysLowWhileIdleAndRisesWhileTargetIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		lag := func(r *Relay) float64 {
			registry := prometheus.NewRegistry()
			registry.MustRegister(r.Lag())
			families, err := registry.Gather()
			require.NoError(t, err)
			return families[0].GetMetric()[0].GetGauge().GetValue()
		}
		require.NoError(t, f.run(t, f.open(t, Position{}), 2200*time.Millisecond))
		require.Len(t, f.requests, 5)
		r := f.open(t, Position{})
		assert.InDelta(t, 0.2, lag(r), 0.001, "the file holds the last empty page's cursor")

		f.write("a")
		f.onDeliver = func() { storage.Sleep(t.Context(), time.Minute); runtime.Goexit() }
		require.NoError(t, f.run(t, r, time.Hour))
		assert.InDelta(t, 60.2, lag(r), 0.001)
	})
}

func TestOpenRefusesCursorFile(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	open := func() error {
		_, err := Open(t.Context(), f.path, &Reader{Position: Position{Slots: "0-255"}})
		return err
	}
	first := f.open(t, Position{})
	require.ErrorContains(t, open(), "another relay uses")
	first.Close()
	require.ErrorContains(t, open(), "give --slots 0-127")
	require.NoError(t, os.WriteFile(f.path, nil, 0o600))
	require.ErrorContains(t, open(), "is not a cursor file")
}
