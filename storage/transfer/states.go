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

// statesPerStatement is the maximum number of videos whose state (active, disabled or deleted) one SQL statement
// reads or writes.
const statesPerStatement = 1000

// stateNames returns the words that mark a video as disabled or deleted in an exported file. Such a line has the
// word in its reaction column, and an empty user id.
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

// toState parses a line that marks a video as DISABLED or DELETED, and reports whether l is such a line. The word
// must be in upper case, as ExportAll writes it. In a file from another system, a lower-case "deleted" more likely
// means a removed vote, and must not delete the video.
func (l line) toState() (stateLine, bool) {
	if l.problem != nil || l.fields[0] != "" {
		return stateLine{}, false
	}

	video := storage.VideoID(l.fields[1])
	state := slices.Index(stateNames(), l.fields[2])
	return stateLine{l.number, video, storage.VideoState(state)}, state > 0 && video.Valid() //nolint:gosec // an index of stateNames
}

// importStates disables or deletes the videos that the file marks so. It never changes a state that is already
// stored, so a file cannot delete a video that an operator has restored. It must run after the reactions are
// imported, because writes to a deleted video fail.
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

// insertStates marks videos as disabled or deleted. It then waits for the writes in flight, which may still treat
// these videos as active. It waits even if lines is empty, because an earlier import may have been interrupted
// between the two steps.
func insertStates(ctx context.Context, store *sqlstore.Store, lines []stateLine) error {
	for part := range slices.Chunk(lines, statesPerStatement) {
		err := store.DB.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			tx.Queue("advance_video_sequence", len(part))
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
