package sqldb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/zap"
)

// CheckRights checks that the configured database users have every right needed for serving. It
// returns a ConnectError that lists the missing rights, or ErrNoSchema if the tables do not
// exist. Read-only callers, such as checks, need fewer rights.
//
// A follower that is unreachable or has no tables yet only causes a warning, because a node
// can serve without it. Missing rights on a reachable follower are an error, because the
// follower would never become usable.
func (db *DB) CheckRights(ctx context.Context) error {
	if err := db.checkRights(ctx, db.Writes, db.Target, WriteRole); err != nil {
		return err
	}
	if err := db.checkRights(ctx, db.Reads, db.targetOf(db.Reads), ReadRole); err != nil {
		return err
	}
	if db.FollowerPool == nil {
		return nil
	}
	return db.checkFollowerRights(ctx)
}

// CheckSweep checks that the user of Config.SweepURL may delete old rows. On PostgreSQL it also
// checks that the URL leads to the primary. Missing rights are a ConnectError.
func (db *DB) CheckSweep(ctx context.Context) error {
	sweeper := db.targetOf(db.Sweeps)
	if err := db.Sweep(ctx, func(context.Context, *Tx) error { return nil }); err != nil {
		return fmt.Errorf("--sweep-url: %w", sweeper.Explain(ctx, err))
	}
	return db.checkRights(ctx, db.Sweeps, sweeper, SweepRole)
}

func (db *DB) checkRights(ctx context.Context, pool *pgxpool.Pool, of Target, role string) error {
	bounded, cancel := context.WithTimeout(ctx, db.Timeouts.Read)
	defer cancel()
	var tables, rights []string
	for _, g := range db.SQL.Traits.Grants(role) {
		for right := range strings.SplitSeq(g.Rights, ", ") {
			for _, table := range g.Tables {
				tables, rights = append(tables, table), append(rights, right)
			}
		}
	}
	found, _ := pool.Query(bounded, db.SQL.Text("missing_rights"), tables, rights) // CollectRows returns the error
	missing, err := pgx.CollectRows(found, pgx.RowTo[string])
	switch {
	case IsUndefinedTable(err):
		return ErrNoSchema
	case err != nil:
		return of.Explain(ctx, err)
	case len(missing) > 0:
		refused := of.connectError(ReasonNoRights, nil)
		refused.Missing = missing
		return refused
	default:
		return nil
	}
}

func (db *DB) checkFollowerRights(ctx context.Context) error {
	err := db.checkRights(ctx, db.FollowerPool, db.targetOf(db.FollowerPool), CountsReaderRole)
	refused, ok := errors.AsType[*ConnectError](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("check the follower's rights: %w", context.Cause(ctx))
	case ok && refused.Reason.isUserError():
		return refused
	default:
		db.Log.Warn("could not reach the follower, so the node starts without checking that its database role may read counts", zap.Error(err))
		return nil
	}
}

// isUserError reports whether the configured database user causes the failure. Such a
// failure lasts until an operator fixes it.
func (r ConnectReason) isUserError() bool { return r == ReasonNoRights || r == ReasonWrongPassword }

// The login roles of a node, one for each kind of connection pool. They have no password: the
// operator adds passwords or certificates. On the server, each name has a prefix (see schema.RolePrefix).
const (
	WriteRole        = "write"         // --database-url
	ReadRole         = "read"          // --read-url
	CountsReaderRole = "counts_reader" // --follower-url
	SweepRole        = "sweep"         // --sweep-url
)

// SiteRole is the login role for a site's own queries. It may read only the view video_counts.
const SiteRole = "site"

// Grant is a list of rights on tables.
type Grant struct {
	Rights string
	Tables []string
}

// Grants returns the minimum rights of a database role. Locking rows requires the UPDATE right.
// Only SweepRole, which removes expired rows, may delete.
func (d *Traits) Grants(role string) []Grant {
	placementTables, heartbeatTables := []string{"placements"}, []string(nil)
	if d.Name == PostgreSQL {
		placementTables, heartbeatTables = nil, []string{"heartbeat"}
	}
	switch role {
	case WriteRole:
		return []Grant{
			{Rights: "SELECT", Tables: slices.Concat([]string{"topology", "erasure_key"}, placementTables)},
			{Rights: "SELECT, INSERT", Tables: []string{"changes", "audits"}},
			{Rights: "SELECT, UPDATE", Tables: []string{"slots", "cursors"}},
			{Rights: "SELECT, INSERT, UPDATE", Tables: slices.Concat([]string{"nodes", "videos", "reactions", "counter_shards", "idempotency", "erasures", "likewise_imports"}, heartbeatTables)},
		}
	case SweepRole:
		return []Grant{
			{Rights: "SELECT, DELETE", Tables: []string{"reactions", "idempotency", "changes"}},
			{Rights: "SELECT, UPDATE", Tables: []string{"slots"}},
			{Rights: "SELECT, UPDATE, DELETE", Tables: []string{"counter_shards"}},
			{Rights: "SELECT, INSERT, UPDATE", Tables: []string{"cursors"}},
		}
	case SiteRole:
		return []Grant{{Rights: "SELECT", Tables: []string{"video_counts"}}}
	case ReadRole:
		return []Grant{{Rights: "SELECT", Tables: slices.Concat([]string{"topology"}, placementTables, []string{"videos", "slots", "reactions", "counter_shards", "changes", "cursors", "audits"}, heartbeatTables)}}
	default:
		return []Grant{{Rights: "SELECT", Tables: slices.Concat([]string{"topology", "videos", "counter_shards", "cursors"}, heartbeatTables)}}
	}
}
