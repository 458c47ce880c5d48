package transfer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// statesPerStatement is the most states of videos that one statement reads or writes.
const statesPerStatement = 1000

// stateNames has the values of the field reaction in a line that holds a video's state. Such a line has no user.
func stateNames() []string {
	return []string{storage.VideoDisabled: "DISABLED", storage.VideoDeleted: "DELETED"}
}

// writeStates writes a line for each disabled or deleted video.
func (w lineWriter) writeStates(ctx context.Context, store *sqlstore.Store) error {
	return sqlstore.WalkPages(func(after storage.VideoRecord) ([]storage.VideoRecord, error) {
		page, err := store.ListVideoStates(ctx, after.Video, statesPerStatement)
		return slices.DeleteFunc(page, func(r storage.VideoRecord) bool { return r.Video == after.Video }), err
	}, func(r storage.VideoRecord) error {
		if r.State == storage.VideoActive {
			return nil
		}
		return w.writeReaction("", r.Video, stateNames()[r.State], r.UpdatedAt)
	})
}

// stateLine is a line of an imported file that disables or deletes a video.
type stateLine struct {
	line  int
	video storage.VideoID
	state storage.VideoState
}

// toState reports whether a line is a valid line with a video's state. It accepts only an export's upper case:
// in a site's own table, "deleted" without a user is more likely a removed anonymous vote.
func (l line) toState() (stateLine, bool) {
	if l.problem != nil || l.fields[0] != "" {
		return stateLine{}, false
	}

	video := storage.VideoID(l.fields[1])
	state := slices.Index(stateNames(), l.fields[2])
	return stateLine{l.number, video, storage.VideoState(state)}, state > 0 && video.Valid() //nolint:gosec // an index of stateNames
}

// importStates stores the states of videos that have no stored state. So a file never deletes a video that
// an operator has restored. It runs after the reactions are stored, because a deleted video refuses them.
func (r *run) importStates(ctx context.Context) error {
	stored, err := readStates(ctx, r.Store.DB, sqldb.Column(r.states, func(l stateLine) storage.VideoID { return l.video }))
	if err != nil {
		return err
	}

	var added []stateLine
	for _, l := range r.states {
		switch state, found := stored[l.video]; {
		case !found:
			stored[l.video] = l.state
			added = append(added, l)
		case state == l.state:
			r.Unchanged++
		default:
			r.reject(l.line, errors.New(`the video already has another state: change it with "likewise video"`))
		}
	}

	if len(r.states) > 0 && !r.DryRun {
		if err := insertStates(ctx, r.Store, added); err != nil {
			return err
		}
	}

	r.Changed += len(added)
	return nil
}

// insertStates stores states, and waits for the writes that have read the earlier states. It also waits if
// lines is empty, because an interrupted import may have stored the states without waiting.
func insertStates(ctx context.Context, store *sqlstore.Store, lines []stateLine) error {
	for part := range slices.Chunk(lines, statesPerStatement) {
		err := store.DB.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			tx.Queue("transfer_insert_states",
				sqldb.Column(part, func(l stateLine) storage.VideoID { return l.video }),
				sqldb.Column(part, func(l stateLine) storage.VideoState { return l.state }))
			return nil
		})
		if err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return store.WaitForWriters(ctx)
}

// readStates returns the states of the given videos. It omits a video whose state has never changed.
func readStates(ctx context.Context, db *sqldb.DB, videos []storage.VideoID) (map[storage.VideoID]storage.VideoState, error) {
	type record struct {
		Video      storage.VideoID
		State      storage.VideoState
		Generation int64
	}

	states := map[storage.VideoID]storage.VideoState{}
	for part := range slices.Chunk(videos, statesPerStatement) {
		records, err := sqldb.Collect(ctx, db.Read, pgx.RowToStructByPos[record], "read_videos", part)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			states[r.Video] = r.State
		}
	}
	return states, nil
}
