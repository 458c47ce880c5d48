package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// maxTotal is the largest like or dislike count that an import accepts; no known video has more. An import stores
// one row per like, so a wrongly chosen column, such as a Unix time, would otherwise fill the disk.
const maxTotal = 100_000_000

func totalsColumns() []column {
	return []column{reactionColumns()[1], {names: []string{"likes"}}, {names: []string{"dislikes"}, optional: true}}
}

// madeUpUser is a synthetic user, for importing a file that has only counts. A count of n likes is stored as one
// like from each of the synthetic users 1 to n, and likewise for dislikes. All videos share these users.
type madeUpUser struct {
	reaction storage.Reaction
	number   int // starts at 1
}

// name returns the user's id without storage.MadeUpPrefix, such as like:17.
func (u madeUpUser) name() string {
	return strings.ToLower(u.reaction.String()) + ":" + strconv.Itoa(u.number)
}

// parseMadeUpUser parses the id of a synthetic user that holds part of an imported count, such as "§total:like:17".
// It rejects a user that a merge has moved from another video, so an import of totals keeps that user's reaction.
func parseMadeUpUser(id string) (madeUpUser, bool) {
	name, found := strings.CutPrefix(id, storage.MadeUpPrefix)
	if !found {
		return madeUpUser{}, false
	}

	user := madeUpUser{reaction: storage.Like}
	kind, number, _ := strings.Cut(name, ":")
	if kind == "dislike" {
		user.reaction = storage.Dislike
	}
	user.number, _ = strconv.Atoi(number) // an invalid number fails the checks in the next line
	return user, user.number > 0 && user.name() == name
}

// encodeUserID is like storage.EncodeUserID, but also accepts the id of a made-up user, with or without the suffix
// of storage.UserID.Moved.
func encodeUserID(id string) (storage.UserID, bool) {
	original, hash, moved := strings.Cut(id, "@")
	if _, ok := parseMadeUpUser(original); ok {
		_, err := strconv.ParseUint(hash, 16, 64)
		return storage.MadeUpUser(strings.TrimPrefix(id, storage.MadeUpPrefix)), !moved || err == nil && len(hash) == 16
	}
	return storage.EncodeUserID(id)
}

// total is the number of likes or of dislikes that a file gives for a video.
type total struct {
	line     int
	video    storage.VideoID
	reaction storage.Reaction
	want     int
	stored   []bool // stored[n-1]: does made-up user n already have the reaction? nil means all false
	surplus  []int  // made-up users with numbers above want, whose reactions the import must remove
}

// videoTotals holds a video's total of likes and its total of dislikes.
type videoTotals [2]total

// TotalsPlan describes a file of totals, and the reactions that its import adds and removes.
type TotalsPlan struct {
	Videos, Likes, Dislikes int
	Add, Remove             int
}

// ImportTotals imports a file with the fields video_id, likes and dislikes. Afterwards each video in the file has
// exactly that many reactions of made-up users. Before its first write, ImportTotals calls announce.
// The Summary counts reactions, but Rejected counts lines.
//
// ImportTotals writes only the difference from the stored rows. So it needs no stored progress, and a repeat is always safe.
func (im Importer) ImportTotals(ctx context.Context, file io.ReaderAt, announce func(TotalsPlan)) (Summary, error) {
	r := im.newRun()
	videos, err := r.readTotals(file)
	if err != nil {
		return r.Summary, err
	}
	videos, err = r.rejectDeleted(ctx, videos)
	if err != nil {
		return r.Summary, err
	}

	r.identity = r.Store.Identity()
	plan, err := r.compareTotals(ctx, videos)
	if err != nil {
		return r.Summary, err
	}

	announce(plan)
	if r.DryRun {
		r.Changed = plan.Add + plan.Remove
		return r.Summary, nil
	}

	if err := r.writeTotals(ctx, videos, plan.Add+plan.Remove); err != nil {
		return r.Summary, err
	}
	return r.Summary, r.Store.DB.Transact(ctx, r.checkIdentity)
}

// readTotals returns the valid lines of a file, and rejects the other lines.
func (r *run) readTotals(file io.ReaderAt) (videos []videoTotals, _ error) {
	seen := map[string]bool{}
	for l, err := range r.Format.lines(file, totalsColumns()) {
		if err != nil {
			return nil, err
		}

		totals, invalid := l.toTotals()
		if seen[l.fields[0]] {
			invalid = errors.New("video_id: an earlier line has the totals of this video")
		}
		if err := cmp.Or(l.problem, invalid); err != nil {
			r.reject(l.number, err)
			continue
		}

		seen[l.fields[0]] = true
		videos = append(videos, totals)
	}

	if len(videos) == 0 {
		return nil, fmt.Errorf("%w: no line is valid", ErrFormat)
	}
	return videos, nil
}

// toTotals validates a line of a file with totals. An empty or absent count is 0.
func (l line) toTotals() (totals videoTotals, _ error) {
	video := storage.VideoID(l.fields[0])
	if !video.Valid() {
		return totals, errors.New("video_id: want " + storage.VideoIDRule)
	}

	for i, reaction := range []storage.Reaction{storage.Like, storage.Dislike} {
		text := strings.TrimSpace(l.fields[1+i])
		want, err := strconv.Atoi(cmp.Or(text, "0"))
		if err != nil || want < 0 || want > maxTotal {
			return totals, fmt.Errorf("%s: want a whole number from 0 to %d, have %.20q", totalsColumns()[1+i].names[0], maxTotal, text)
		}
		totals[i] = total{line: l.number, video: video, reaction: reaction, want: want}
	}
	return totals, nil
}

// rejectDeleted reports one error for each deleted video in the file, and returns the other videos. Without this
// check, the import would report one error for each like of a deleted video.
func (r *run) rejectDeleted(ctx context.Context, videos []videoTotals) ([]videoTotals, error) {
	states, err := readStates(ctx, r.Store.DB, sqldb.Column(videos, func(v videoTotals) storage.VideoID { return v[0].video }))
	if err != nil {
		return nil, err
	}

	var kept []videoTotals
	for _, v := range videos {
		if states[v[0].video] == storage.VideoDeleted {
			r.reject(v[0].line, errDeleted)
		} else {
			kept = append(kept, v)
		}
	}
	return kept, nil
}

// compareTotals compares the file's counts with the reactions that earlier imports of counts have stored. It records
// in videos which of the needed reactions already exist, and which stored reactions must be removed.
func (r *run) compareTotals(ctx context.Context, videos []videoTotals) (TotalsPlan, error) {
	plan := TotalsPlan{Videos: len(videos)}
	byID := make(map[storage.VideoID]*videoTotals, len(videos))
	for i, v := range videos {
		byID[v[0].video] = &videos[i]
		plan.Likes += v[0].want
		plan.Dislikes += v[1].want
	}

	err := sqlstore.WalkPages(func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		first := storage.MadeUpUser("")
		return sqldb.Collect(ctx, r.Store.DB.Read, pgx.RowToStructByPos[sqlstore.ListEntry], "transfer_list_made_up",
			cmp.Or(after.User, first), after.UpdatedAt, after.Video, first+"~") // "~" sorts after every name
	}, func(e sqlstore.ListEntry) error {
		user, ok := parseMadeUpUser(storage.DecodeUserID(e.User))
		if !ok || byID[e.Video] == nil {
			return nil
		}

		switch t := &byID[e.Video][user.reaction-storage.Like]; {
		case user.number > t.want:
			t.surplus = append(t.surplus, user.number)
			plan.Remove++
		case e.Reaction == t.reaction:
			if t.stored == nil {
				t.stored = make([]bool, t.want)
			}
			t.stored[user.number-1] = true
			r.Unchanged++
		}
		return nil
	})

	plan.Add = plan.Likes + plan.Dislikes - r.Unchanged
	return plan, err
}

// differences yields the number of each made-up user whose reaction must change, and the desired reaction.
func (t *total) differences() iter.Seq2[int, storage.Reaction] {
	return func(yield func(int, storage.Reaction) bool) {
		for i := range t.want {
			if (t.stored == nil || !t.stored[i]) && !yield(i+1, t.reaction) {
				return
			}
		}
		for _, number := range t.surplus {
			if !yield(number, storage.None) {
				return
			}
		}
	}
}

// writeTotals adds and removes reactions of made-up users until they match the file's counts. count is the number of
// writes needed.
func (r *run) writeTotals(ctx context.Context, videos []videoTotals, count int) error {
	r.chooseGroups(ctx)
	// The writes replace stored reactions of any age. That is safe, because no real user's reaction is among them.
	always := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

	var chunk []Write
	done := 0
	for _, v := range videos {
		for _, t := range v {
			for number, desired := range t.differences() {
				user := storage.MadeUpUser(madeUpUser{t.reaction, number}.name())
				chunk = append(chunk, Write{Line: t.line, Set: storage.Set{
					Slot: r.SlotOf(t.video, user), Video: t.video, User: user, Desired: desired,
					Cause: storage.CauseImport, ImportedTime: noTime(), ReplaceBefore: always,
				}})
				done++
				if len(chunk) < chunkLines && done < count {
					continue
				}

				slices.SortFunc(chunk, func(a, b Write) int { return r.compareWrites(&a.Set, &b.Set) })
				if err := r.commitAll(ctx, chunk, func() error { return nil }); err != nil {
					return err
				}
				r.Progress(int64(done), int64(count))
				chunk = chunk[:0]
			}
		}
	}
	return nil
}
