package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/creasty/defaults"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// Config configures group commit. A zero field takes its default.
type Config struct {
	Workers int `name:"commit-workers" max:"256" placeholder:"N" group:"Database:" help:"Run this many write transactions at once; on PostgreSQL, twice as many under load. Default: 1 on PostgreSQL, 32 on CockroachDB."`

	// BatchLimit is the maximum number of writes in one transaction. On CockroachDB, the store lowers it if
	// necessary to fit the cluster setting kv.transaction.write_pipelining.max_batch_size.
	BatchLimit int `kong:"-" default:"512"`

	// QueueLimit is the most writes that may be queued, per concurrent transaction.
	QueueLimit int `kong:"-" default:"4096"`

	// QueueTime limits how long a new write is expected to wait behind full batches of earlier
	// writes. A write that would wait longer is refused at once.
	QueueTime time.Duration `kong:"-" default:"100ms"`

	// RequestTimeout is the longest time that a write may take.
	RequestTimeout time.Duration `kong:"-" default:"5s"`

	KeyLifetime time.Duration `name:"idempotency-lifetime" default:"24h" placeholder:"DURATION" group:"Background jobs:" help:"Keep the result of a write with an idempotency key for this time."`

	// ColdSlot maps a reaction's slot to the number of the counter shard that counts the reaction, for videos with
	// few writes. A video's count is the sum of its shards, so any mapping is correct, but fewer shards make reads
	// cheaper. ColdSlot must be fast and safe for concurrent use. The default returns its argument. On CockroachDB,
	// the lowest slot number of the region that stores the reaction is used instead.
	ColdSlot func(storage.Slot) storage.Slot `kong:"-"`
}

// WithDefaults replaces zero fields with their defaults. It leaves Workers unset, because that
// default depends on the database.
func (c Config) WithDefaults() Config {
	defaults.MustSet(&c)
	if c.ColdSlot == nil {
		c.ColdSlot = func(slot storage.Slot) storage.Slot { return slot }
	}
	return c
}

// Connections returns how many database connections writes need: one for each transaction that
// may be in flight, retries included.
func (c Config) Connections(oneSlot bool) int { //nolint:revive // oneSlot describes the database
	if oneSlot {
		return c.Workers * (1 + retriesPerWorker)
	}
	return c.Workers * (2 + retriesPerWorker)
}

// transactor runs write transactions. Tests replace it with a scripted database.
type transactor interface {
	// Run commits a batch. Just before COMMIT, Run calls include with each write's index, and omits the write on false.
	Run(ctx context.Context, sets []storage.Set, include func(int) bool) (*txn.Attempt, *txn.Error)
	// LookUp reports whether an attempt with an unknown outcome has committed.
	LookUp(context.Context, *txn.Attempt) (bool, error)
	// UnlockedSlots returns the given slots that no transaction has locked for writing.
	UnlockedSlots(context.Context, []storage.Slot) ([]storage.Slot, error)
}

// Committer groups writes into transactions. Each slot has one queue and at most one
// transaction in flight, so the writes of a slot commit in their order of arrival.
type Committer struct {
	cfg      Config
	oneSlot  bool // a transaction may write only one slot
	tx       transactor
	metrics  *metrics
	log      *zap.Logger
	failures []*failurelog.Log // one error log for each sqldb.Class, which is the index
	drained  chan struct{}     // closed at shutdown, when all accepted writes have finished

	// outage returns an UnavailableError while the primary is down.
	outage func() error
	// down returns a channel that is closed when the primary goes down.
	down func() <-chan struct{}

	mu          sync.Mutex   // guards the fields below
	start       func(*batch) // starts a batch's transaction; nil before Run and after shutdown
	closed      bool
	slots       [storage.Slots]slotQueue
	turns       []storage.Slot // the run queue: slots with waiting writes, in the order in which they get a transaction
	running     []*batch       // oldest first
	waiting     int            // writes in all queues
	unhealthy   int            // slots whose last transaction failed
	prunedAt    time.Time      // when all queues were last searched for abandoned writes
	lingerFor   int            // the next batch waits until this many writes are queued
	lingerUntil time.Time      // the next batch stops waiting for more writes at this time
	latency     median         // duration of recent transactions
	commitTime  median         // duration of recent round trips that carried COMMIT
}

// New returns a Committer. cfg must have its defaults, and Workers must be set.
func New(cfg Config, db *sqldb.DB, runner *txn.Runner, registerer prometheus.Registerer) *Committer {
	c := newCommitter(cfg, db.SQL.Traits.OneSlot, runner, newMetrics(registerer), db.Log)
	c.outage = db.Heartbeat.Err
	c.down = db.Heartbeat.Down
	return c
}

func newCommitter(cfg Config, oneSlot bool, tx transactor, m *metrics, log *zap.Logger) *Committer {
	return &Committer{
		cfg:      cfg,
		oneSlot:  oneSlot,
		tx:       tx,
		metrics:  m,
		log:      log,
		failures: newFailureLogs(log),
		drained:  make(chan struct{}),
		outage:   func() error { return nil },
		down:     func() <-chan struct{} { return nil },
	}
}

var errDrainTimeout = errors.New("drain timed out")

// Run accepts writes until ctx ends, and then commits the writes that are still queued. The second context, finish,
// limits this shutdown: when finish ends, the remaining writes fail.
func (c *Committer) Run(ctx, finish context.Context) error {
	work, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)

	var batches sync.WaitGroup
	defer batches.Wait()

	c.update(func() {
		c.start = func(b *batch) {
			batches.Go(func() { c.commit(work, b) })
		}
	})
	<-ctx.Done()

	c.update(func() { c.closed = true })
	stopAbort := context.AfterFunc(finish, func() { abort(errDrainTimeout) })
	<-c.drained

	inTime := stopAbort()
	if !inTime {
		return fmt.Errorf("commit accepted writes: %w", errDrainTimeout)
	}
	return nil
}

// Set queues a write and waits for its reply.
func (c *Committer) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	reply := c.SetAll(ctx, set)[0]
	return reply.Result, reply.Err
}

// SetAll queues writes in one step, and returns their replies in the same order. Each write succeeds or
// fails on its own. While the primary is down, SetAll can take the whole request timeout.
func (c *Committer) SetAll(ctx context.Context, sets ...storage.Set) []txn.Reply {
	// Add the request timeout only if ctx has no earlier deadline. Most callers have one, and a needless
	// context.WithTimeout would add 1 % to the CPU time of a write.
	if end, ok := ctx.Deadline(); !ok || time.Until(end) > c.cfg.RequestTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.cfg.RequestTimeout)
		defer cancel()
	}

	deadline, _ := ctx.Deadline()
	span := trace.SpanFromContext(ctx)
	requests := make([]request, len(sets))
	replies := make([]txn.Reply, len(sets))

	c.update(func() {
		now := time.Now()
		for i, set := range sets {
			requests[i] = request{set: set, arrived: now, deadline: deadline, reply: make(chan txn.Reply, 1), span: span}
			replies[i].Err = c.enqueueLocked(&requests[i], now)
		}
	})

	for i := range replies {
		if replies[i].Err == nil {
			replies[i].Result, replies[i].Err = c.await(ctx, &requests[i])
		}
	}
	return replies
}

// await waits for a write's reply, or until ctx ends. While the primary is down, a write
// whose COMMIT was not sent fails after a grace period. So an outage does not fill the queues.
func (c *Committer) await(ctx context.Context, r *request) (storage.Result, error) {
	var grace <-chan time.Time
	down := c.down()
	if c.outage() != nil {
		grace = time.After(sqldb.OutageGracePeriod)
		down = nil
	}

	for {
		select {
		case reply := <-r.reply:
			return reply.Result, reply.Err

		case <-ctx.Done():
			if r.set.AwaitCommit != nil && r.state.Load() == committing {
				select {
				case reply := <-r.reply:
					return reply.Result, reply.Err
				case <-r.set.AwaitCommit:
				case <-c.down():
				}
			}
			return r.abandon(timeoutCause(ctx, c.outage()))

		case <-down:
			grace = time.After(sqldb.OutageGracePeriod)
			down = nil

		case <-grace:
			err := c.outage()
			if err == nil {
				continue // the primary has recovered
			}

			withdrawn := r.state.CompareAndSwap(pending, abandoned)
			if withdrawn {
				return storage.Result{}, err
			}
		}
	}
}

// timeoutCause returns the error for a caller whose context has ended: outageErr if the
// deadline passed during an outage, otherwise the context's cause.
func timeoutCause(ctx context.Context, outageErr error) error {
	if outageErr != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return outageErr
	}
	return context.Cause(ctx)
}
