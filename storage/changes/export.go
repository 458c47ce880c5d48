package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"likewise/storage"
	"likewise/storage/sqldb"
)

var errRestored = errors.New("the database was restarted or restored during the export: repeat the export")

// AroundExport calls export, which may read the reactions in many snapshots. It returns an empty page, whose cursor
// continues the export without a gap.
//
// The cursor starts where the log ended before the export. The export may also hold the effects of later changes. So
// the cursor is rewound if a restore loses any change from before the export's end.
func AroundExport(ctx context.Context, db *sqldb.DB, export func() error) (Page, error) {
	// The export runs even if the log is damaged, so that an operator can save the reactions.
	start, startIdentity, startErr := endOfLog(ctx, db)

	// The clocks of CockroachDB's nodes differ. The two pauses keep the export's snapshots between start and end.
	storage.Sleep(ctx, db.ClockOffset)
	if err := export(); err != nil {
		return Page{}, err
	}
	storage.Sleep(ctx, db.ClockOffset)

	c, identity, err := endOfLog(ctx, db)
	if err := cmp.Or(startErr, err); err != nil {
		return Page{}, fmt.Errorf("read the export's cursor: %w", err)
	}

	for i, end := range c.positions {
		next := start.positions[i].next
		if identity != startIdentity || end.next < next {
			return Page{}, errRestored
		}
		c.positions[i] = position{next, end.next - next, end.attempt}
	}
	c.asOf = start.asOf

	return Page{Cursor: c.encode(), AsOf: c.asOf}, nil
}

// endOfLog returns a cursor at the end of every slot's log, and the database's identity.
func endOfLog(ctx context.Context, db *sqldb.DB) (c *cursor, identity string, err error) {
	c = &cursor{positions: make([]position, storage.Slots)}
	err = db.Snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		_, err := (&snapshot{tx: tx, cursor: c}).page(ctx, Request{Start: Now})
		identity = tx.Identity()
		return err
	})
	return c, identity, err
}
