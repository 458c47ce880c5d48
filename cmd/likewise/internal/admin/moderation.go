package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/transfer"
)

type userClear struct {
	ID string `arg:"" help:"Clear the user with this id, as in the user's token."`

	Backup string `required:"" placeholder:"FILE" help:"Append each reaction to this file of JSON lines before removing the reaction."`
	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print the totals as JSON."`
}

// Help implements kong.HelpProvider.
func (*userClear) Help() string {
	return `The user is not erased, and can still react. "likewise import --overwrite" of the file restores the reactions.
Repeat the command after an interruption. It needs the rights of the write role.

Example:
  likewise user clear mallory --backup mallory.jsonl`
}

// Validate checks the user's id, and that the backup is a file.
func (c *userClear) Validate() error {
	if c.Backup == "-" {
		return cli.FlagErrorf("backup", "want the name of a file, because the reactions must be on disk before their removal")
	}
	return checkUserID(c.ID)
}

// Run removes the user's reactions and prints the totals.
func (c *userClear) Run(ctx context.Context, std cli.Streams) error {
	store, stop, err := runStore(ctx, &c.DatabaseFlags)
	if err != nil {
		return err
	}
	defer stop()

	backup, err := transfer.OpenBackup(c.Backup)
	if err != nil {
		return cli.Usagef("--backup: %w", err)
	}
	defer backup.Close()

	user, _ := storage.EncodeUserID(c.ID)
	undone, err := transfer.Clear(ctx, store, user, backup)
	if err != nil {
		return explainUndo(ctx, undone, err)
	}

	err = checkUndone(std, undone, "the user is still reacting; block the account, and repeat the command")
	if c.JSON {
		return cmp.Or(err, cli.PrintJSON(std.Out, undone))
	}

	fmt.Fprintf(std.Out, "%d removed, %d left\n", undone.Removed, undone.Left)
	return err
}

type userMerge struct {
	Old string `arg:"" help:"Take the reactions from the user with this id."`
	New string `arg:"" help:"Give the reactions to the user with this id."`

	cli.DatabaseFlags
	JSON bool `name:"json" help:"Print the totals as JSON."`
}

// Help implements kong.HelpProvider.
func (*userMerge) Help() string {
	return `If the new account has reacted to a video, or has taken its reaction back, that choice stays. Repeat the command
after an interruption. It needs the rights of the write role.

Example:
  likewise user merge alice-old alice`
}

// Validate checks that the ids are valid and differ.
func (c *userMerge) Validate() error {
	if c.Old == c.New {
		return errors.New("give two different ids")
	}
	return cmp.Or(checkUserID(c.Old), checkUserID(c.New))
}

// Run moves the reactions and prints the totals.
func (c *userMerge) Run(ctx context.Context, std cli.Streams) error {
	store, stop, err := runStore(ctx, &c.DatabaseFlags)
	if err != nil {
		return err
	}
	defer stop()

	from, _ := storage.EncodeUserID(c.Old)
	to, _ := storage.EncodeUserID(c.New)
	copied, undone, err := transfer.Merge{Store: store, SlotOf: slotOf, From: from, To: to}.Run(ctx)
	if err != nil {
		return explainUndo(ctx, undone, err)
	}

	err = checkUndone(std, undone, `the video is deleted, the new account has taken its reaction back, or the old account is still reacting; `+
		`repeat the command, or remove the rest with "likewise user clear"`)
	if c.JSON {
		return cmp.Or(err, cli.PrintJSON(std.Out, map[string]int{"added": copied, "removed": undone.Removed, "left": undone.Left}))
	}

	fmt.Fprintf(std.Out, "%d added to the new account, %d removed from the old account, %d left\n", copied, undone.Removed, undone.Left)
	return err
}

// explainUndo returns the error with which a failed "user clear" or "user merge" ends.
func explainUndo(ctx context.Context, undone erasure.Undone, err error) error {
	if errors.Is(err, transfer.ErrErased) {
		return cli.WithStatus(cli.StatusRefused, err)
	}
	return fmt.Errorf("%w; %d removed so far: repeat the command to continue", explain(ctx, err), undone.Removed)
}

// checkUndone returns an error if reactions are left. It warns if the user had no reaction.
func checkUndone(std cli.Streams, undone erasure.Undone, whyLeft string) error {
	switch {
	case undone.Left > 0:
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf("left %s: %s", cli.Plural(undone.Left, "reaction"), whyLeft))
	case undone.Removed == 0:
		fmt.Fprintln(std.Err, "this id has no current reaction: check its spelling")
	}
	return nil
}
