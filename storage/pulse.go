package storage

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
)

// beatHeartbeat beats, where there is a heartbeat, and reads the primary's clock.
const beatHeartbeat statement = "beat_heartbeat"

const (
	// pulseEvery is the pause between two pulses of a node. The heartbeat is beaten
	// when it is older than two of them, by whichever node comes first.
	pulseEvery   = 200 * time.Millisecond
	pulseTimeout = time.Second
)

// pulse keeps the time of the database's primary, and beats the heartbeat that
// standbys replay. Every node has one, whether or not it has a follower. It has a
// connection of its own: whatever else a node does must not stop it.
type pulse struct {
	ask     func(context.Context) (beat, error)
	clock   *Clock
	floor   *floor
	failing prometheus.Gauge
	ahead   prometheus.Gauge
	log     *zap.Logger

	answered atomic.Pointer[time.Time] // when one was last answered
	trouble  atomic.Pointer[error]     // what the last one met; nil: it was answered
	falls    atomic.Pointer[fall]      // of the time since one was last answered

	failed bool // the last one did; run alone uses it
	back   bool // the clock was behind the heartbeat; run alone uses it
}

// beat is what the primary says.
type beat struct {
	// now is its clock, read after the snapshot that last was read in.
	now time.Time
	// last is the heartbeat before this one; zero if there was none.
	last time.Time
}

func newPulse(ask func(context.Context) (beat, error), clock *Clock, floor *floor, cfg Config) *pulse {
	f := promauto.With(cfg.Registerer)
	p := &pulse{
		ask:   ask,
		clock: clock,
		floor: floor,
		failing: f.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_pulse_failing",
			Help: "1: the primary answers no pulse of this node. Standbys get no heartbeat from it, and counts grow older.",
		}),
		ahead: f.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_heartbeat_ahead_seconds",
			Help: "By how much the heartbeat is ahead of the primary's clock. Anything but 0: the clock was set back, and standbys are of no use until it has caught up.",
		}),
		log: cfg.Log,
	}
	p.hear() // whoever opens a Store has just asked
	return p
}

func (s *Store) askPulse(ctx context.Context) (beat, error) {
	ctx, cancel := context.WithTimeout(ctx, pulseTimeout)
	defer cancel()
	var b beat
	var last *time.Time
	_, err := s.primary.Query(ctx, s.pulse, func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, []any{&b.now, &last}, func() error { return nil })
		return err
	}, s.sql.text(beatHeartbeat))
	if readOnly(err) {
		s.pulse.Reset() // a pooler now leads to a standby; a new connection tries the other hosts
	}
	if err != nil {
		return beat{}, fmt.Errorf("take the pulse of the primary: %w", err)
	}
	if last != nil {
		b.last = *last
	}
	return b, nil
}

// run takes the pulse until ctx ends.
func (p *pulse) run(ctx context.Context) {
	for ctx.Err() == nil {
		b, err := p.ask(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case isUndefinedTable(err): // the schema is still to come
			p.hear()
		case err != nil:
			p.miss(err)
		default:
			p.take(b)
		}
		rest(ctx, pulseEvery*9/10, pulseEvery*11/10)
	}
}

// hear takes note that the primary has answered.
func (p *pulse) hear() {
	now := time.Now()
	p.answered.Store(&now)
	p.trouble.Store(nil)
	if falls := p.falls.Load(); falls == nil || falls.told {
		p.falls.Store(&fall{silent: make(chan struct{})})
	}
}

// silence is for how long the primary has answered no pulse, and what the last
// one met; nil while it answers.
func (p *pulse) silence() (time.Duration, error) {
	trouble, answered := p.trouble.Load(), p.answered.Load()
	if trouble == nil || answered == nil {
		return 0, nil
	}
	return time.Since(*answered), *trouble
}

func (p *pulse) miss(err error) {
	p.trouble.Store(&err)
	if falls := p.falls.Load(); !falls.told && p.refusal() != nil {
		falls.told = true
		close(falls.silent)
	}
	p.failing.Set(1)
	if !p.failed {
		p.failed = true
		p.log.Warn("primary answers no pulse", zap.Error(err))
	}
}

func (p *pulse) take(b beat) {
	p.hear()
	p.failing.Set(0)
	if p.failed {
		p.failed = false
		p.log.Info("primary answers the pulse again")
	}
	p.clock.Observe(b.now)
	ahead := b.last.After(b.now)
	if !ahead {
		p.ahead.Set(0)
		p.back = false
		return
	}
	p.floor.raise(b.last)
	p.ahead.Set(b.last.Sub(b.now).Seconds())
	if !p.back {
		p.back = true
		p.log.Warn("primary's clock is behind its own heartbeat: it was set back, and followers answer again when it has caught up",
			zap.Duration("behind", b.last.Sub(b.now)))
	}
}
