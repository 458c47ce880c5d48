package naive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
)

// Event is one change of a user's reaction, as an application reports it to the demo's naive like counters.
type Event struct {
	Video storage.VideoID
	// From is the previous reaction according to the user's device. To is the new reaction.
	From, To storage.Reaction
}

const blindSQL = `
INSERT INTO naive_blind AS b (video_id, likes, dislikes) VALUES ($1, $2, $3)
ON CONFLICT (video_id) DO UPDATE
SET likes = b.likes + excluded.likes, dislikes = b.dislikes + excluded.dislikes`

const (
	readSQL  = `SELECT likes, dislikes FROM naive_read_then_write WHERE video_id = $1`
	writeSQL = `
INSERT INTO naive_read_then_write (video_id, likes, dislikes) VALUES ($1, $2, $3)
ON CONFLICT (video_id) DO UPDATE
SET likes = excluded.likes, dislikes = excluded.dislikes`
)

// applyBlind adds each event's likes and dislikes to its video's count, in one round trip. Each UPDATE
// is atomic, so no update is lost. But a duplicate event is counted again.
func applyBlind(ctx context.Context, pool *pgxpool.Pool, events []Event) error {
	batch := &pgx.Batch{}
	for _, e := range events {
		d := storage.Transition(e.From, e.To)
		batch.Queue(blindSQL, string(e.Video), d.Likes, d.Dislikes)
	}

	if err := pool.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("adding blindly: %w", err)
	}
	return nil
}

// applyReadThenWrite reads a video's count, adds an event and writes the sum without a lock, so it overwrites
// concurrent updates. Events of different videos share a round trip; events of one video run one after another.
func applyReadThenWrite(ctx context.Context, pool *pgxpool.Pool, events []Event) error {
	for len(events) > 0 {
		var now, later []Event
		seen := map[storage.VideoID]bool{}
		for _, e := range events {
			if seen[e.Video] {
				later = append(later, e)
				continue
			}
			seen[e.Video] = true
			now = append(now, e)
		}

		if err := readThenWrite(ctx, pool, now); err != nil {
			return err
		}
		events = later
	}
	return nil
}

// readThenWrite reads the counts of the events' videos, then writes each count plus its event. The
// videos must all differ.
func readThenWrite(ctx context.Context, pool *pgxpool.Pool, events []Event) error {
	// Lock rows in one order, so that concurrent workers do not deadlock.
	slices.SortFunc(events, func(a, b Event) int { return strings.Compare(string(a.Video), string(b.Video)) })

	tallies := make([]storage.Tally, len(events)) // zero for a video without a row
	reads := &pgx.Batch{}
	for i, e := range events {
		reads.Queue(readSQL, string(e.Video)).Query(func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, []any{&tallies[i].Likes, &tallies[i].Dislikes}, func() error { return nil })
			return err
		})
	}
	if err := pool.SendBatch(ctx, reads).Close(); err != nil {
		return fmt.Errorf("reading counts: %w", err)
	}

	writes := &pgx.Batch{}
	for i, e := range events {
		d := storage.Transition(e.From, e.To)
		writes.Queue(writeSQL, string(e.Video), tallies[i].Likes+d.Likes, tallies[i].Dislikes+d.Dislikes)
	}
	if err := pool.SendBatch(ctx, writes).Close(); err != nil {
		return fmt.Errorf("writing counts: %w", err)
	}

	return nil
}

// OffBy returns how wrong the counts in counted are: the sum of their absolute differences from recount,
// over all videos, for likes and dislikes. A video that is missing from one map counts as zero there.
func OffBy(counted, recount map[storage.VideoID]storage.Tally) int64 {
	var sum int64
	for video, c := range counted {
		sum += distance(c, recount[video])
	}
	for video, r := range recount {
		if _, ok := counted[video]; !ok {
			sum += distance(storage.Tally{}, r)
		}
	}
	return sum
}

func distance(a, b storage.Tally) int64 {
	return abs(a.Likes-b.Likes) + abs(a.Dislikes-b.Dislikes)
}

func abs(n int64) int64 { return max(n, -n) }
