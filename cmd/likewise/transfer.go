package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/lists"
	"likewise/storage/sqlstore"
	"likewise/storage/transfer"
)

type importCmd struct {
	File  string `arg:"" help:"CSV with a header, or JSON lines. - is standard input."`
	Again bool   `lineonly:"" help:"Import a file that was imported completely before. Reactions that users have undone since may come back."`
	Rate  int    `placeholder:"N" help:"The most lines a second, to leave room for live traffic. Default: no limit."`
	databaseFlags
}

func (*importCmd) Help() string {
	return `Each line needs user_id, video_id (or item_id), reaction (or value: LIKE, DISLIKE, 1, -1) and created_at. A newer stored reaction wins, and erased users stay erased. Nodes keep serving. To continue an interrupted import, repeat the command with the same content. The command needs the rights of likewise_write.

Exit status 1 if lines were rejected. The other lines are imported.`
}

// check implements checker.
func (c *importCmd) check() error {
	return gather(c.checkDatabase(), demoRange("rate", c.Rate, 0, 10_000_000))
}

func (c *importCmd) Run(ctx context.Context, std streams) error {
	store, stop, err := c.runStore(ctx)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer stop()
	file, size, err := openSeekable(c.File)
	if err != nil {
		return usage(err)
	}
	defer file.Close()
	began, bar := time.Now(), newProgress(std, "importing", 100)
	sum, err := transfer.Importer{
		Store: store, Again: c.Again, Rate: c.Rate,
		SlotOf: func(video storage.VideoID, user storage.UserID) storage.Slot {
			return storage.Slot(routing.SlotOf(string(video), string(user)))
		},
		Reject: func(line int, reason error) {
			bar.clear()
			fmt.Fprintf(std.err, "line %d: %v\n", line, reason)
		},
		Progress: func(done, total int64) { bar.set(100 * done / total) },
	}.Import(ctx, io.NewSectionReader(file, 0, size))
	bar.clear()
	if err != nil {
		return explainImport(err)
	}
	fmt.Fprintf(std.out, "%d changed, %d unchanged, %d of erased users, %d done earlier, %d rejected, in %.1f s\n",
		sum.Changed, sum.Unchanged, sum.Erased, sum.Skipped, sum.Rejected, time.Since(began).Seconds())
	if sum.Rejected > 0 {
		return &statusError{statusNo, errors.New("some lines were rejected: correct them, and import them as a new file")}
	}
	return nil
}

func explainImport(err error) error {
	switch {
	case errors.Is(err, transfer.ErrFormat):
		return usage(err)
	case errors.Is(err, transfer.ErrImportedBefore):
		return &statusError{statusNo, fmt.Errorf("%w; add --again to accept that", err)}
	default:
		return fmt.Errorf("the import stopped; repeat the command to continue: %w", err)
	}
}

// runStore opens the database, and runs group commit until stop is called.
func (c *importCmd) runStore(ctx context.Context) (store *sqlstore.Store, stop func(), err error) {
	var topology routing.Topology
	store, err = c.openWith(ctx, sqlstore.Config{Committer: groupcommit.Config{
		BatchLimit: transfer.BatchLines, QueueTime: time.Second,
		ColdSlot: func(slot storage.Slot) storage.Slot { return lowestSlot(topology, slot) },
	}})
	if err != nil {
		return nil, nil, err
	}
	if topology, err = readTopology(ctx, store); err != nil {
		store.Close()
		return nil, nil, err
	}
	running, cancel := context.WithCancel(ctx)
	var committer sync.WaitGroup
	committer.Go(func() { _ = store.Run(running, ctx) }) // Set reports every failure
	return store, func() {
		cancel()
		committer.Wait()
		store.Close()
	}, nil
}

// openInput opens a file, or standard input for "-".
func openInput(name string) (*os.File, error) {
	if name == "-" {
		return os.Stdin, nil
	}
	return os.Open(name)
}

// openSeekable is like openInput, but copies a pipe to a temporary file. An import reads its input twice.
func openSeekable(name string) (file *os.File, size int64, err error) {
	input, err := openInput(name)
	if err != nil {
		return nil, 0, err
	}
	if info, err := input.Stat(); err == nil && info.Mode().IsRegular() {
		return input, info.Size(), nil
	}
	defer input.Close()
	if file, err = os.CreateTemp("", "likewise-import-"); err != nil {
		return nil, 0, err
	}
	os.Remove(file.Name()) // the open file stays readable, and a kill leaves nothing
	if size, err = io.Copy(file, input); err != nil {
		file.Close()
	}
	return file, size, err
}

type exportCmd struct {
	Format string `default:"csv" enum:"csv,jsonl" help:"Format of an export: csv or jsonl. Default ${default}."`
	databaseFlags
}

func (*exportCmd) Help() string {
	return `Writes every like and dislike to standard output, in the form that "likewise import" reads. Nodes keep serving, so the export is not a snapshot. The rights of likewise_read are enough.`
}

// check implements checker.
func (c *exportCmd) check() error { return c.checkDatabase() }

func (c *exportCmd) Run(ctx context.Context, std streams) error { return c.export(ctx, std, lists.All) }

func (c *exportCmd) export(ctx context.Context, std streams, list func(context.Context, *sqlstore.Store, lists.Entry) ([]lists.Entry, error)) error {
	store, err := c.open(ctx, true)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer store.Close()
	bar := newProgress(std, "exporting", -1)
	defer bar.clear()
	return transfer.Export(std.out, c.Format, func(after lists.Entry) ([]lists.Entry, error) { return list(ctx, store, after) }, bar.increment)
}

// taskProgress shows a bar on a terminal, and otherwise a line every ten seconds.
type taskProgress struct {
	std         streams
	task        string
	bar         *progressbar.ProgressBar
	done, total int64
	printed     time.Time
}

// newProgress starts a task. A total of -1 is unknown.
func newProgress(std streams, task string, total int) *taskProgress {
	return &taskProgress{std: std, task: task, bar: newBar(std, task, total), total: int64(total), printed: time.Now()}
}

func (p *taskProgress) increment() {
	if p.done++; p.done%10_000 == 0 {
		p.set(p.done)
	}
}

func (p *taskProgress) set(done int64) {
	if _ = p.bar.Set64(done); time.Since(p.printed) < 10*time.Second || isTerminal(p.std.err) {
		return
	}
	if p.printed = time.Now(); p.total < 0 {
		fmt.Fprintf(p.std.err, "%s: %d rows\n", p.task, done)
	} else {
		fmt.Fprintf(p.std.err, "%s: %d %%\n", p.task, 100*done/p.total)
	}
}

func (p *taskProgress) clear() { _ = p.bar.Clear() }
