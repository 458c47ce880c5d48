package counts

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// A restart of the database empties the cache. The as-of must not decrease if the next load comes from the follower.
func TestAsOfOfStalledProjectorIsEqualOnPrimaryAndFollower(t *testing.T) {
	t.Parallel()
	db := &sqldb.DB{ClockOffset: time.Second}
	now := pgtype.Timestamptz{Time: time.Unix(100, 0), Valid: true}
	projected := pgtype.Timestamptz{Time: time.Unix(90, 0), Valid: true}

	for _, rounding := range []time.Duration{0, time.Microsecond} {
		query := countQuery{db: db, clockUncertainty: db.ClockOffset + rounding}

		var counts storage.CountShards
		require.NoError(t, query.setAsOf(&counts, now, projected))
		require.Equal(t, time.Unix(89, 0), counts.AsOf)
	}
}
