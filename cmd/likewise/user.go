package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/lists"
	"likewise/storage/sqlstore"
)

type userCmd struct {
	Action string `arg:"" enum:"erase,export" help:"erase or export."`
	ID     string `arg:"" optional:"" help:"The user's id, as in the user's token."`
	Repeat string `lineonly:"" placeholder:"FILE" help:"After a restore, erase the users again whose receipts are in this log. - is standard input."`
	exportCmd
}

func (*userCmd) Help() string {
	return `erase stores the request, prints its receipt, and waits until a running node has undone the user's reactions. It then prints when the id leaves the database. Ctrl-C ends only the wait. It needs the rights of likewise_write. export writes the user's reactions to standard output.

Examples, while a demo runs:
  likewise user export alice
  likewise user erase alice
  likewise user erase --repeat nodes.log`
}

// check implements checker.
func (c *userCmd) check() error {
	_, valid := storage.EncodeUserID(c.ID)
	switch {
	case c.Repeat != "" && (c.ID != "" || c.Action != "erase"):
		return wrongf("repeat", "works only with erase, and without an id")
	case c.Repeat == "" && !valid:
		return errors.New("give the user's id: 1 to 255 bytes of UTF-8")
	default:
		return c.checkDatabase()
	}
}

func (c *userCmd) Run(ctx context.Context, std streams) error {
	user, _ := storage.EncodeUserID(c.ID)
	if c.Action == "export" {
		return c.export(ctx, std, func(ctx context.Context, store *sqlstore.Store, after lists.Entry) ([]lists.Entry, error) {
			return lists.ByUser(ctx, store, user, after, 10_000)
		})
	}
	store, err := c.open(ctx, false)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer store.Close()
	if c.Repeat != "" {
		return c.repeat(ctx, std, store)
	}
	if found, err := lists.ByUser(ctx, store, user, lists.Entry{}, 1); err == nil && len(found) == 0 {
		fmt.Fprintln(std.err, "this id has no current reaction: check its spelling. The erasure is stored anyway")
	}
	receipt, err := erasure.Request(ctx, store, user, func(r erasure.Receipt) { fmt.Fprintln(std.out, r) })
	if err != nil {
		return err
	}
	return awaitErasures(ctx, std, store, []erasure.Receipt{receipt})
}

func (c *userCmd) repeat(ctx context.Context, std streams, store *sqlstore.Store) error {
	log, err := openInput(c.Repeat)
	if err != nil {
		return usage(wrongf("repeat", "%w", err))
	}
	defer log.Close()
	receipts, damaged, err := erasure.ReadReceipts(ctx, store, log)
	if err != nil {
		return err
	}
	if len(receipts)+len(damaged) == 0 {
		return &statusError{statusNo, errors.New("the log has no receipt of this installation, so nothing was erased; if users were erased, give the uncompressed logs of all nodes")}
	}
	bar := newProgress(std, "searching for the users", -1)
	found, err := erasure.Repeat(ctx, store, receipts, bar.increment)
	if bar.clear(); err != nil {
		return err
	}
	fmt.Fprintf(std.out, "%s in the log, %d to erase again\n", counted(len(receipts), "erased user"), found)
	if err := awaitErasures(ctx, std, store, receipts); err != nil || len(damaged) == 0 {
		return err
	}
	return &statusError{statusNo, fmt.Errorf("skipped %s, the first in line %d", counted(len(damaged), "damaged receipt"), damaged[0])}
}

func awaitErasures(ctx context.Context, std streams, store *sqlstore.Store, receipts []erasure.Receipt) error {
	fmt.Fprintln(std.err, `the request is stored, and a running node carries it out; if it stalls, search the nodes' logs for "erasure failed"`)
	for {
		incomplete, last, err := erasure.Progress(ctx, store, receipts)
		if err != nil {
			return fmt.Errorf("stopped waiting for the nodes: %w", cmp.Or(context.Cause(ctx), err))
		}
		if incomplete == 0 {
			printErased(std, last)
			return nil
		}
		storage.Sleep(ctx, 250*time.Millisecond)
	}
}

func printErased(std streams, result erasure.Result) {
	fmt.Fprintln(std.err, "the reactions are undone")
	if until := result.RetainedUntil; until != nil {
		fmt.Fprintln(std.err, "the id leaves the database when its last rows expire, at", until.UTC().Format(time.RFC3339))
	}
	if result.Warning != "" {
		fmt.Fprintln(std.err, "warning:", result.Warning)
	}
}
