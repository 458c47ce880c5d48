package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqlstore"
)

// erasurePollInterval is the pause between two checks of whether the nodes have finished an erasure.
const erasurePollInterval = 250 * time.Millisecond

// UserErase is the command "user erase".
type UserErase struct {
	ID string `arg:"" optional:"" help:"Erase the user with this id, as in the user's token."`

	Repeat string `placeholder:"FILE" help:"After a restore, erase again the users whose receipts are in this log. - is standard input."`
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print the result as JSON."`
}

// Help implements kong.HelpProvider.
func (*UserErase) Help() string {
	return `Store the request, print its receipts, and wait until a running node has undone the user's reactions. Ctrl-C ends
only the wait. Keep the receipts: --repeat needs them after a restore. The command needs the rights of the write role.

A keyed hash of the id stays in the database. With the write role or a backup, an attacker can find the id by trying candidates.

Example:
  likewise user erase alice >> nodes.log`
}

// Validate checks that the command has either an id or --repeat.
func (c *UserErase) Validate() error {
	_, valid := storage.EncodeUserID(c.ID)

	switch {
	case c.Repeat == "" && !valid:
		return errors.New("give the user's id: " + storage.UserIDRule)
	case c.Repeat != "" && c.ID != "":
		return cli.FlagErrorf("repeat", "takes the users from the log: leave out the id")
	default:
		return nil
	}
}

// Run stores the erasures and waits for the nodes to carry them out.
func (c *UserErase) Run(ctx context.Context, std cli.Streams) error {
	store, err := c.Open(ctx, sqlstore.Config{})
	if err != nil {
		return err
	}
	defer store.Close()

	if c.Repeat != "" {
		return c.repeat(ctx, std, store)
	}

	user, _ := storage.EncodeUserID(c.ID)
	if found, err := store.ListByUser(ctx, user, sqlstore.ListEntry{}, 1); err == nil && len(found) == 0 {
		fmt.Fprintln(std.Err, "this id has no current reaction: check its spelling. The erasure is stored anyway")
	}

	receipts, err := erasure.Request(ctx, store.DB, user, func(r erasure.Receipt) { fmt.Fprintln(c.textStreams(std).Out, r) })
	if err != nil {
		return err
	}

	for _, receipt := range receipts {
		if err := c.Data.KeepReceipt(receipt); err != nil {
			return err
		}
	}

	return c.await(ctx, std, store, receipts)
}

// textStreams returns the streams for plain text. With --json, standard output holds only the JSON object.
func (c *UserErase) textStreams(std cli.Streams) cli.Streams {
	if c.JSON {
		std.Out = std.Err
	}
	return std
}

// repeat requests again the erasures whose receipts are in the log.
func (c *UserErase) repeat(ctx context.Context, std cli.Streams, store *sqlstore.Store) error {
	log, err := openInput(c.Repeat)
	if err != nil {
		return cli.Usagef("--repeat: %w", err)
	}
	defer log.Close()

	receipts, damaged, err := erasure.ReadReceipts(ctx, store.DB, log)
	if err != nil {
		return explain(ctx, err)
	}
	if len(receipts)+len(damaged) == 0 && !c.Data.IsEmptyReceiptsFile(c.Repeat) {
		return cli.WithStatus(cli.StatusRefused, errors.New("the log has no receipt of this installation, so nothing was erased; "+
			"if users were erased, give the uncompressed logs of all nodes"))
	}

	bar := cli.NewProgress(std, "searching for the users", -1)
	searched := 0
	found, err := erasure.Repeat(ctx, store, receipts, func() {
		searched++
		if searched%pageSize == 0 {
			bar.Add(pageSize)
		}
	})
	bar.Clear()
	if err != nil {
		return fmt.Errorf("%w after a search of %s; repeat the command", explain(ctx, err), cli.Plural(searched, "row"))
	}

	fmt.Fprintf(c.textStreams(std).Out, "%s in the log, %d to erase again\n", cli.Plural(len(receipts), "erased user"), found)

	if err := c.await(ctx, std, store, receipts); err != nil || len(damaged) == 0 {
		return err
	}

	return cli.WithStatus(cli.StatusRefused, fmt.Errorf("skipped %s, the first in line %d",
		cli.Plural(len(damaged), "damaged receipt"), damaged[0]))
}

// await waits until the nodes have carried out the erasures, and prints the result.
func (c *UserErase) await(ctx context.Context, std cli.Streams, store *sqlstore.Store, receipts []erasure.Receipt) error {
	if len(receipts) == 0 && !c.JSON {
		return nil
	}
	if _, running := cli.Running(c.Data); c.Data != "" && !running { // the node cannot start while this command locks the folder
		return errors.New("the request is stored, but the node is stopped: start the node, which then carries the request out")
	}

	fmt.Fprintln(std.Err,
		`the request is stored, and a running node carries it out; if it stalls, search the nodes' logs for "erasure failed"`)
	bar := cli.NewProgress(std, "erasing", int64(len(receipts)))

	for done := 0; ; storage.Sleep(ctx, erasurePollInterval) {
		incomplete, result, err := erasure.Progress(ctx, store.DB, receipts)
		if err != nil {
			bar.Clear()
			return fmt.Errorf("stopped waiting for the nodes, with %d of %s complete: %w",
				done, cli.Plural(len(receipts), "erasure"), explain(ctx, err))
		}

		done = len(receipts) - incomplete
		bar.Set(int64(done))
		if incomplete == 0 {
			return c.printResult(std, receipts, result)
		}
	}
}

func (c *UserErase) printResult(std cli.Streams, receipts []erasure.Receipt, result erasure.Result) error {
	if c.JSON {
		texts := make([]string, len(receipts))
		for i, receipt := range receipts {
			texts[i] = receipt.String()
		}
		return cli.PrintJSON(std.Out, map[string]any{"receipts": texts, "retained_until": result.RetainedUntil, "warning": result.Warning})
	}

	fmt.Fprintln(std.Err, "the reactions are undone")
	if until := result.RetainedUntil; until != nil {
		fmt.Fprintln(std.Err, "a keyed hash of the id stays; the last rows with the id itself expire at", until.UTC().Format(time.RFC3339))
	}
	if result.Warning != "" {
		fmt.Fprintln(std.Err, "warning:", result.Warning)
	}

	return nil
}
