package main

import (
	"context"
	"errors"
	"fmt"

	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// checkCounting accepts a counting mode, or none.
func checkCounting(mode string) error {
	switch projection.Mode(mode) {
	case "", projection.Sync, projection.Async:
		return nil
	default:
		return wrongf("counting", "want sync or async, have %q", mode)
	}
}

// checkMode checks the arguments of the action counting, and rejects a mode for other actions.
func (c *topologyCmd) checkMode() error {
	switch {
	case c.Action != "counting" && c.Mode != "":
		return fmt.Errorf("unexpected argument %q", c.Mode)
	case c.Action != "counting":
		return nil
	case checkCounting(c.Mode) != nil:
		return fmt.Errorf("<mode>: want sync or async, have %q", c.Mode)
	case len(c.Regions)+len(c.Serve) > 0 || c.MoveRows || c.Survive != "":
		return errors.New("--regions, --serve, --move-rows and --survive belong to plan and apply: leave them out")
	default:
		return nil
	}
}

// counting switches to the mode if one is given, and prints the modes of the slots.
func (c *topologyCmd) counting(ctx context.Context, std streams, store *sqlstore.Store) error {
	if c.Mode != "" {
		err := projection.SetMode(ctx, store.DB, projection.Mode(c.Mode), func(slots int) {
			if slots%64 == 0 {
				fmt.Fprintf(std.err, "%d of %d slots\n", slots, storage.Slots)
			}
		})
		if err != nil {
			return fmt.Errorf("%w; remove the cause, then repeat the command to continue", err)
		}
	}
	async, err := projection.AsyncSlots(ctx, store.DB)
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(std.out, map[string]any{"sync_slots": storage.Slots - async, "async_slots": async})
	}
	_, err = fmt.Fprintf(std.out, "counting: %d slots sync, %d slots async\n", storage.Slots-async, async)
	return err
}

// initCounting sets the mode of a new database. It refuses to switch an existing
// database, whose nodes may be too old to know the modes. before is the result of
// CheckVersion before the migration.
func (c *migrateCmd) initCounting(ctx context.Context, store *sqlstore.Store, before error) error {
	mode := projection.Mode(c.Counting)
	if errors.Is(before, sqldb.ErrNoSchema) {
		return projection.SetMode(ctx, store.DB, mode, func(int) {})
	}
	err := projection.CheckMode(ctx, store.DB, mode)
	if errors.Is(err, projection.ErrOtherMode) {
		return usage(wrongf("counting", "%w; leave the flag out, or run \"likewise topology counting %s\"", err, mode))
	}
	return err
}
