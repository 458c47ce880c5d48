package fakecockroach

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// awaitAsOf blocks a read with AS OF SYSTEM TIME until the emulated CockroachDB node has data for the read's
// timestamp. A read has to wait only after [Server.Freeze]. awaitAsOf refuses a timestamp that is in the future or
// older than gc.ttlseconds.
func (sess *session) awaitAsOf(ctx context.Context, st *statement) (*refusal, error) {
	if st.asOf == "" || sess.tx.failed {
		return nil, nil
	}

	now := time.Now()
	at, ok := sess.gateway.parseAsOf(st.asOf, now)
	switch {
	case !ok:
		return refuse("22023", "AS OF SYSTEM TIME: %s is not a supported timestamp", st.asOf), nil
	case at.After(now):
		return refuse("22023", "AS OF SYSTEM TIME: cannot specify timestamp in the future"), nil
	}

	ttl, err := sess.gateway.ttlOf(ctx, sess.database, st.reads)
	if err != nil {
		return nil, err
	}
	if at.Before(now.Add(-ttl)) {
		return refuse(uncategorised, "batch timestamp %s must be after replica GC threshold", at), nil
	}

	for {
		canServe, change := sess.gateway.canServe(at)
		if canServe {
			return nil, nil
		}
		if refused, err := sess.block(ctx, change); refused != nil || err != nil {
			return refused, err
		}
	}
}

// parseAsOf parses the argument of AS OF SYSTEM TIME.
func (s *Server) parseAsOf(text string, now time.Time) (time.Time, bool) {
	if strings.EqualFold(text, "follower_read_timestamp()") {
		return now.Add(-s.options.Staleness), true
	}

	at, err := time.Parse("2006-01-02 15:04:05-07:00", strings.Trim(text, "'"))
	return at, err == nil
}

// ttlOf returns the maximum age of an AS OF SYSTEM TIME timestamp for a query on the given tables. That age is the
// smallest gc.ttlseconds setting of the tables, and at most defaultTTL.
func (s *Server) ttlOf(ctx context.Context, database string, tables []string) (time.Duration, error) {
	key := database + " " + strings.Join(tables, " ")
	if known, ok := s.ttls.Load(key); ok {
		if ttl, ok := known.(time.Duration); ok {
			return ttl, nil
		}
	}

	ttl := defaultTTL
	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		const query = "SELECT value FROM emulated.zones WHERE variable = 'gc.ttlseconds' AND table_name = ANY ($1)"
		rows, _ := conn.Query(ctx, query, tables) // ForEachRow returns the error
		var value string
		_, err := pgx.ForEachRow(rows, []any{&value}, func() error {
			seconds, err := strconv.Atoi(value)
			ttl = min(ttl, time.Duration(seconds)*time.Second)
			return err
		})
		return err
	})

	if err == nil {
		s.ttls.Store(key, ttl)
	}
	return ttl, err
}
