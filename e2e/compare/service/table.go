package service

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// table runs one statement for each call. It counts correctly, but ignores idempotency keys.
type table struct{ pool *pgxpool.Pool }

// NewTable creates two tables in a PostgreSQL database, and returns a Store that uses them.
func NewTable(ctx context.Context, url string) (Store, error) {
	// In a short run the tables stay small, and the planner would scan them for each page. That is slower than the index.
	pool, err := pgxpool.New(ctx, url+"&pool_max_conns=8&enable_seqscan=off")
	if err != nil {
		return nil, err
	}

	_, err = pool.Exec(ctx, `
		CREATE TABLE likes (user_id text COLLATE "C", video_id text COLLATE "C", reaction int2 NOT NULL, previous int2 NOT NULL,
			at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (user_id, video_id));
		CREATE TABLE totals (video_id text COLLATE "C" PRIMARY KEY, likes int8 NOT NULL, dislikes int8 NOT NULL)`)
	return table{pool}, err
}

func (t table) Set(ctx context.Context, video, user, _ string, reaction int64) (Item, error) {
	item := Item{VideoID: video, Own: reaction}
	err := t.pool.QueryRow(ctx, `
		WITH l AS (INSERT INTO likes VALUES ($1, $2, $3, 0) ON CONFLICT (user_id, video_id)
			DO UPDATE SET previous = likes.reaction, reaction = excluded.reaction, at = now() RETURNING reaction, previous)
		INSERT INTO totals SELECT $2, (reaction = 1)::int - (previous = 1)::int, (reaction = 2)::int - (previous = 2)::int FROM l
		ON CONFLICT (video_id) DO UPDATE SET likes = totals.likes + excluded.likes, dislikes = totals.dislikes + excluded.dislikes
		RETURNING likes, dislikes`, user, video, reaction).Scan(&item.Likes, &item.Dislikes)
	return item, err
}

func (t table) Page(ctx context.Context, user string, videos []string) ([]Item, error) {
	rows, _ := t.pool.Query(ctx, `
		SELECT v, coalesce(t.likes, 0), coalesce(t.dislikes, 0), coalesce(l.reaction, 0)::int8 FROM unnest($2::text[]) v
		LEFT JOIN totals t ON t.video_id = v LEFT JOIN likes l ON l.user_id = $1 AND l.video_id = v`, user, videos)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Item]) // returns the error of Query too
}

func (t table) Verify(ctx context.Context) error {
	var wrong int
	err := t.pool.QueryRow(ctx, `
		SELECT count(*) FROM totals t FULL JOIN (
			SELECT video_id, count(*) FILTER (WHERE reaction = 1) AS likes, count(*) FILTER (WHERE reaction = 2) AS dislikes
			FROM likes GROUP BY video_id) l USING (video_id)
		WHERE (t.likes, t.dislikes) IS DISTINCT FROM (l.likes, l.dislikes)`).Scan(&wrong)
	if wrong > 0 {
		return fmt.Errorf("%d videos have wrong counts", wrong)
	}
	return err
}
