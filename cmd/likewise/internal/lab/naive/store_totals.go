package naive

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
)

const totalsSQL = `
SELECT (SELECT coalesce(sum(likes), 0)::INT8 FROM naive_counts), (SELECT coalesce(sum(dislikes), 0)::INT8 FROM naive_counts),
       count(*) FILTER (WHERE reaction = 1), count(*) FILTER (WHERE reaction = 2)
  FROM naive_reactions`

// Totals returns the sum of all counts in the naive benchmark stores, and a recount from their reaction
// rows. The recount is zero for BlindStore, which stores only counts.
func Totals(ctx context.Context, url string) (counted, recount storage.Tally, err error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return counted, recount, fmt.Errorf("recounting naive counts: %w", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // the connection wrote nothing
	err = conn.QueryRow(ctx, totalsSQL).Scan(&counted.Likes, &counted.Dislikes, &recount.Likes, &recount.Dislikes)
	if err != nil {
		return counted, recount, fmt.Errorf("recounting naive counts: %w", err)
	}
	return counted, recount, nil
}
