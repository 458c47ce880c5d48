package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"likewise/cmd/likewise/internal/bench/bulk"
	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
)

// stage is what stays over several runs: the database's server.
type stage struct {
	cfg    Config
	server *postgres.Server
}

// serverSettings are those that an operator would choose who expects writes. None
// makes a commit less durable.
func serverSettings() map[string]string {
	return map[string]string{
		"shared_buffers":     "512MB",
		"wal_buffers":        "16MB",
		"max_wal_size":       "8GB",
		"checkpoint_timeout": "15min",
	}
}

// DatabaseError means that there is no database to measure on.
type DatabaseError struct{ cause error }

func (e *DatabaseError) Error() string { return e.cause.Error() }
func (e *DatabaseError) Unwrap() error { return e.cause }

func raise(ctx context.Context, cfg Config) (*stage, error) {
	o := cfg.Postgres
	o.Durability, o.Progress = postgres.Durable, func(line string) { cfg.say("%s", line) }
	if o.URL == "" {
		o.Settings = serverSettings()
	}
	server, err := postgres.Start(ctx, o)
	if err != nil {
		return nil, &DatabaseError{err}
	}
	cfg.say("%s", server.Describe())
	return &stage{cfg: cfg, server: server}, nil
}

// run is one run, on a database of its own.
type run struct {
	*stage
	url   string
	facts bulk.ServerInfo
	ends  []func(context.Context) error
}

// atEnd calls end when the run is over, before what came earlier.
func (r *run) atEnd(end func(context.Context) error) { r.ends = append(r.ends, end) }

func (r *run) end(ctx context.Context) error {
	var errs []error
	for _, end := range slices.Backward(r.ends) {
		errs = append(errs, end(ctx))
	}
	return errors.Join(errs...)
}

// once measures once, and takes down all but the server.
func (s *stage) once(ctx context.Context, measure benchmark) (result Result, err error) {
	r := &run{stage: s}
	defer func() {
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		err = errors.Join(err, r.end(stopping))
	}()
	if r.url, err = r.database(ctx, "main"); err != nil {
		return Result{}, err
	}
	if r.facts, err = facts(ctx, r.url); err != nil {
		return Result{}, err
	}
	if !r.facts.Durable {
		s.cfg.say("commits on this server do not wait for the disk: figures say nothing of one where they do")
	}
	result, err = measure(ctx, r)
	if err != nil {
		return Result{}, err
	}
	return r.describe(result), nil
}

// database makes one with nothing in it, dropped at the run's end.
func (r *run) database(ctx context.Context, purpose string) (url string, err error) {
	name := fmt.Sprintf("likewise_bench_%s_%s", purpose, strconv.FormatInt(time.Now().UnixMicro(), 36))
	if err := r.server.CreateDatabase(ctx, name); err != nil {
		return "", &DatabaseError{err}
	}
	r.atEnd(func(ctx context.Context) error { return r.server.DropDatabase(ctx, name) })
	return r.server.URL(name), nil
}

// inDatabase does something with a database, past the write path.
func inDatabase[T any](ctx context.Context, url string, do func(*bulk.DB) (T, error)) (got T, err error) {
	db, err := bulk.Open(ctx, url)
	if err != nil {
		return got, err
	}
	defer func() { err = errors.Join(err, db.Close(context.WithoutCancel(ctx))) }()
	return do(db)
}

func facts(ctx context.Context, url string) (bulk.ServerInfo, error) {
	return inDatabase(ctx, url, func(db *bulk.DB) (bulk.ServerInfo, error) { return db.ServerInfo(ctx) })
}

// target is where calls go: front doors, and the processes behind them.
type target struct {
	name  string
	doors []string // host:port
	ops   []string // host:port for metrics; only real nodes have one
	pids  []int
}

// nodes starts the nodes of the configuration on a database, as an operator would,
// stopped at the run's end.
func (r *run) nodes(ctx context.Context, args ...string) (target, error) {
	c, err := cluster.Start(ctx, cluster.Config{
		Binary:         r.cfg.Executable,
		Regions:        r.cfg.Regions,
		NodesPerRegion: r.cfg.Nodes,
		DatabaseURL:    r.url,
		Counting:       r.cfg.Counting,
		Args:           slices.Concat(args, r.cfg.NodeArgs),
		RTT:            wan.Uniform(r.cfg.RTT),
		Progress:       func(line string) { r.cfg.say("%s", line) },
	})
	if err != nil {
		return target{}, err
	}
	r.atEnd(c.Close)
	t := target{name: "likewise"}
	for _, n := range c.Nodes() {
		t.doors, t.pids = append(t.doors, n.Addr()), append(t.pids, n.Pid())
		t.ops = append(t.ops, n.OpsAddr())
	}
	return t, nil
}
