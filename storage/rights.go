package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
)

// CheckRights checks that the Store's database users have every right needed for serving. It
// returns a ConnectError that lists the missing rights, or ErrNoSchema if the tables do not
// exist. Read-only callers, such as checks, need fewer rights.
//
// A follower that is unreachable or has no tables yet only causes a warning, because a node
// can serve without it. Missing rights on a reachable follower are an error, because the
// follower would never become usable.
func (s *Store) CheckRights(ctx context.Context) error {
	if err := s.checkRights(ctx, s.writes, s.target, WriteRole); err != nil {
		return err
	}
	if err := s.checkRights(ctx, s.reads, target{s.reads.Config().ConnConfig}, ReadRole); err != nil {
		return err
	}
	if s.stale == nil {
		return nil
	}
	return s.checkFollowerRights(ctx)
}

// ErrSweepsOtherDatabase means that Config.SweepURL and Config.URL lead to different databases.
var ErrSweepsOtherDatabase = errors.New("--sweep-url does not lead to the database of --database-url")

// CheckSweep checks the rights of Config.SweepURL, and on PostgreSQL its database. Missing rights are a ConnectError.
func (s *Store) CheckSweep(ctx context.Context) error {
	sweeper := target{s.sweeps.Config().ConnConfig}
	if err := s.Sweep(ctx, func(context.Context, *Tx) error { return nil }); err != nil {
		return fmt.Errorf("--sweep-url: %w", sweeper.explain(ctx, err))
	}
	if s.primary != nil && s.sweepPrimary.Identity() != s.Identity() {
		s.sweeps.Reset() // it may be a former primary
		return ErrSweepsOtherDatabase
	}
	return s.checkRights(ctx, s.sweeps, sweeper, SweepRole)
}

// rowQuerier runs a query that returns rows.
type rowQuerier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

func (s *Store) checkRights(ctx context.Context, db rowQuerier, of target, role string) error {
	bounded, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var tables, rights []string
	for _, g := range s.sql.dialect.grants(role) {
		for right := range strings.SplitSeq(g.rights, ", ") {
			for _, table := range g.tables {
				tables, rights = append(tables, table), append(rights, right)
			}
		}
	}
	found, _ := db.Query(bounded, s.sql.text(missingRights), tables, rights) // CollectRows returns the error
	missing, err := pgx.CollectRows(found, pgx.RowTo[string])
	switch {
	case isUndefinedTable(err):
		return ErrNoSchema
	case err != nil:
		return of.explain(ctx, err)
	case len(missing) > 0:
		refused := of.connectError(ReasonNoRights, nil)
		refused.Missing = missing
		return refused
	default:
		return nil
	}
}

func (s *Store) checkFollowerRights(ctx context.Context) error {
	err := s.checkRights(ctx, s.stale, target{s.stale.Config().ConnConfig}, StaleRole)
	refused, ok := errors.AsType[*ConnectError](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("check the replica's rights: %w", context.Cause(ctx))
	case ok && refused.Reason.isUserError():
		return refused
	default:
		s.log.Warn("replica is unavailable: its user's rights were not checked", zap.Error(err))
		return nil
	}
}

// isUserError reports whether the configured database user causes the failure. Such a
// failure lasts until an operator fixes it.
func (r ConnectReason) isUserError() bool { return r == ReasonNoRights || r == ReasonWrongPassword }
