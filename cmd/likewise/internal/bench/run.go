package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
)

// cleanupTimeout limits the time to stop processes and to drop databases.
const cleanupTimeout = 30 * time.Second

// workloadFunc measures one workload on a run's database, checks the counts, and fills in the run's result.
type workloadFunc func(context.Context, *run) error

// benchmark holds the state that all runs of one command share.
type benchmark struct {
	flags  *commonFlags
	std    cli.Streams
	server *postgres.Server
	calls  atomic.Int64 // the calls of all runs so far, including warm-ups
}

// run is one execution of a workload, on a database of its own.
type run struct {
	*benchmark
	databaseURL string
	result      result
	cleanups    []func(context.Context) error
}

// execute runs a workload as often as the flags say, and prints the result.
// After Ctrl-C, it prints the number of calls and the result of the finished runs.
func execute(ctx context.Context, std cli.Streams, flags *commonFlags, workload workloadFunc) error {
	b := &benchmark{flags: flags, std: std}
	results, err := b.runAll(ctx, workload)
	if ctx.Err() != nil {
		b.logf("interrupted after %s calls and %d of %d runs", cli.WithCommas(b.calls.Load()), len(results), flags.Runs)
	}
	if len(results) == 0 {
		return err
	}
	summary := summarize(results)
	if flags.JSON {
		return errors.Join(err, cli.PrintJSON(std.Out, summary), summary.countsError())
	}
	return errors.Join(err, summary.print(std.Out), summary.countsError())
}

// runAll returns the results of the runs that finished, even after an error.
func (b *benchmark) runAll(ctx context.Context, workload workloadFunc) (results []result, err error) {
	if err := b.startPostgres(ctx); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cleanUp(ctx, b.server.Close)) }()
	b.logf("%s", b.server.Describe())
	for i := range b.flags.Runs {
		b.logf("run %d of %d", i+1, b.flags.Runs)
		r := &run{benchmark: b}
		if err := errors.Join(r.execute(ctx, workload), cleanUp(ctx, r.cleanups...)); err != nil {
			return results, err
		}
		results = append(results, r.result)
	}
	return results, nil
}

// cleanUp calls the cleanup functions in reverse order, even if ctx has ended.
func cleanUp(ctx context.Context, cleanups ...func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	for _, cleanup := range slices.Backward(cleanups) {
		err = errors.Join(err, cleanup(ctx))
	}
	return err
}

func (b *benchmark) logf(format string, args ...any) { fmt.Fprintf(b.std.Err, format+"\n", args...) }

func (b *benchmark) logLine(line string) { fmt.Fprintln(b.std.Err, line) }

func (b *benchmark) startPostgres(ctx context.Context) (err error) {
	options := postgres.Options{URL: b.flags.PostgresURL, BinDir: b.flags.PostgresBin, Progress: b.logLine}
	if options.URL == "" {
		// These settings suit a server with many writes. None of them reduces durability.
		options.Settings = map[string]string{
			"shared_buffers":     "512MB",
			"wal_buffers":        "16MB",
			"max_wal_size":       "8GB",
			"checkpoint_timeout": "15min",
		}
	}
	b.server, err = postgres.Start(ctx, options)
	switch {
	case err != nil && options.URL != "":
		return cli.FlagErrorf("postgres-url", "%w", err)
	case err != nil && options.BinDir != "":
		return cli.FlagErrorf("postgres-bin", "%w", err)
	default:
		return err
	}
}

const serverInfoSQL = `
SELECT split_part(version(), ' ', 1) || ' ' || split_part(version(), ' ', 2),
       current_setting('fsync') = 'on' AND current_setting('full_page_writes') = 'on'
       AND current_setting('synchronous_commit') <> 'off'`

func (r *run) execute(ctx context.Context, workload workloadFunc) (err error) {
	r.result = result{Clients: r.flags.Clients, Rate: r.flags.rate(), CPUs: runtime.NumCPU(), Ratios: map[string]float64{}}
	if r.databaseURL, err = r.createDatabase(ctx); err != nil {
		return err
	}
	if err := queryRow(ctx, r.databaseURL, serverInfoSQL, &r.result.Database, &r.result.Fsync); err != nil {
		return fmt.Errorf("read the database's settings: %w", err)
	}
	return workload(ctx, r)
}

// onCleanup registers a function that is called at the end of the run.
func (r *run) onCleanup(cleanup func(context.Context) error) {
	r.cleanups = append(r.cleanups, cleanup)
}

// createDatabase creates an empty database, which is dropped at the end of the run.
func (r *run) createDatabase(ctx context.Context) (url string, err error) {
	name := "likewise_bench_" + strconv.FormatInt(time.Now().UnixMicro(), 36)
	if err := r.server.CreateDatabase(ctx, name); err != nil {
		return "", err
	}
	r.onCleanup(func(ctx context.Context) error { return r.server.DropDatabase(ctx, name) })
	return r.server.URL(name), nil
}

// target is a set of server processes that clients call.
type target struct {
	addrs []string // the host:port of each API listener
	pids  []int
}

// startNodes migrates the run's database and starts nodes, which stop at the end of the run.
func (r *run) startNodes(ctx context.Context, flags clusterFlags, counting string) (nodes target, err error) {
	executable, err := os.Executable()
	if err != nil {
		return target{}, fmt.Errorf("find the likewise binary: %w", err)
	}
	started, err := cluster.Start(ctx, cluster.Config{
		Binary:         executable,
		Regions:        flags.Regions,
		NodesPerRegion: flags.Nodes,
		DatabaseURL:    r.databaseURL,
		Counting:       counting,
		Args:           flags.Serve.NodeArg,
		RTT:            wan.Uniform(flags.RTT),
		Progress:       r.logLine,
	})
	if err != nil {
		return target{}, err
	}
	r.onCleanup(started.Close)
	for _, node := range started.Nodes() {
		nodes.addrs = append(nodes.addrs, node.Addr())
		nodes.pids = append(nodes.pids, node.Pid())
	}
	r.result.Regions, r.result.Nodes = flags.Regions, len(nodes.addrs)
	return nodes, nil
}
