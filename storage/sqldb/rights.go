package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"likewise/storage/internal/pgsession"
)

// CheckRights checks that the configured database users have every right needed for serving. It
// returns a ConnectError that lists the missing rights, or ErrNoSchema if the tables do not
// exist. With Config.ReadOnly, the rights of ReadRole are enough.
//
// A follower that is unreachable or has no tables yet only causes a warning, because a node
// can serve without it. Missing rights on a reachable follower are an error, because the
// follower would never become usable.
func (db *DB) CheckRights(ctx context.Context) error {
	role := WriteRole
	if db.readOnly {
		role = ReadRole
	}
	if err := db.checkRights(ctx, db.Writes, role); err != nil {
		return err
	}

	if db.FollowerPool == nil {
		return nil
	}
	return db.checkFollowerRights(ctx)
}

// checkRights checks that the database user of pool has all rights of role.
func (db *DB) checkRights(ctx context.Context, pool *pgsession.Pool, role string) error {
	target := Target{pool.Config().ConnConfig, db.Timeouts, db.Target.Schema}

	bounded, cancel := context.WithTimeout(ctx, db.Timeouts.Read)
	defer cancel()

	tables, rights := db.SQL.Traits.tableRights(role)
	found, _ := pool.Query(bounded, db.SQL.Text("missing_rights"), tables, rights) // CollectRows returns the error
	missing, err := pgx.CollectRows(found, pgx.RowTo[string])

	switch {
	case IsUndefinedTable(err):
		return ErrNoSchema
	case err != nil:
		return target.Explain(ctx, err)
	case len(missing) > 0:
		refused := target.connectError(ReasonNoRights, nil)
		refused.Missing = missing
		return refused
	default:
		return nil
	}
}

func (db *DB) checkFollowerRights(ctx context.Context) error {
	err := db.checkRights(ctx, db.FollowerPool, ReadRole)
	refused, ok := errors.AsType[*ConnectError](err)

	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("check the follower's rights: %w", context.Cause(ctx))
	case ok && refused.Reason.isUserError():
		return refused
	default:
		db.Log.Warn("could not reach the follower, so the node starts without checking that its database role may read counts",
			zap.Error(err))
		return nil
	}
}

// RightsWarnings returns a warning for each foreign role with access to the tables, and for each right that the node
// has lost. Each warning ends with the REVOKE or GRANT to run. CockroachDB gets no warnings.
func (db *DB) RightsWarnings(ctx context.Context) ([]string, error) {
	if db.Dialect() != PostgreSQL {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, db.Timeouts.Read)
	defer cancel()

	var followerUser string
	if db.FollowerPool != nil {
		followerUser = db.FollowerPool.Config().ConnConfig.User
	}

	tables, rights := db.SQL.Traits.tableRights(WriteRole)
	rows, _ := db.Admin.Query(ctx, db.SQL.Text("rights_warnings"), tables, rights, followerUser) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// startupGrants returns the statements that give the right for which the server has refused a login or a first query.
func (t Target) startupGrants(err error) []string {
	to := " TO " + pgx.Identifier{t.Config.User}.Sanitize() + ";"

	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.SeverityUnlocalized == "FATAL" {
		database := cmp.Or(t.Config.Database, t.Config.User)
		return []string{"GRANT CONNECT ON DATABASE " + pgx.Identifier{database}.Sanitize() + to}
	}

	grants := []string{"GRANT USAGE ON SCHEMA " + t.Schema.Identifier() + to}
	if _, connecting := errors.AsType[*pgconn.ConnectError](err); connecting {
		return grants // a new connection reads no table, and the tables may not exist yet
	}
	return append(grants, "GRANT SELECT ON "+t.Schema.Prefix()+"likewise_versions"+to)
}

// isUserError reports whether the configured database user causes the failure. Such a
// failure lasts until an operator fixes it.
func (r ConnectReason) isUserError() bool { return r == ReasonNoRights || r == ReasonWrongPassword }

// The login roles that "likewise migrate --roles" creates. They have no password: the operator adds
// passwords or certificates. On the server, each name has a prefix (see schema.RolePrefix).
const (
	WriteRole = "write" // for a node's --database-url, and for commands that write
	ReadRole  = "read"  // for a node's --follower-url, and for commands that only read
	SiteRole  = "site"  // for a site's own queries of the view video_counts
)

// Grant is a list of rights on tables.
type Grant struct {
	Rights string
	Tables []string
}

// Grants returns the minimum rights of a database role. Locking rows requires the UPDATE right.
// No role may update the change log.
func (d *Traits) Grants(role string) []Grant {
	var placements, heartbeat []string // each of these tables exists on one database only
	if d.Name == PostgreSQL {
		heartbeat = []string{"heartbeat"}
	} else {
		placements = []string{"placements"}
	}

	switch role {
	case WriteRole:
		return []Grant{
			{Rights: "SELECT", Tables: append([]string{"topology", "erasure_key"}, placements...)},
			{Rights: "SELECT, INSERT", Tables: []string{"audits"}},
			{Rights: "SELECT, UPDATE", Tables: []string{"slots", "likewise_video_sequence"}},
			{Rights: "SELECT, INSERT, DELETE", Tables: []string{"changes", "likewise_clears"}},
			{Rights: "SELECT, INSERT, UPDATE", Tables: append(heartbeat,
				"nodes", "videos", "cursors", "erasures", "likewise_imports", "likewise_merges")},
			{Rights: "SELECT, INSERT, UPDATE, DELETE", Tables: []string{"reactions", "counter_shards", "idempotency", "likewise_cleared_reactions"}},
		}
	case SiteRole:
		return []Grant{{Rights: "SELECT", Tables: []string{"video_counts"}}}
	default: // ReadRole
		tables := []string{"topology", "videos", "counter_shards", "cursors", "slots", "reactions", "changes", "audits"}
		return []Grant{{Rights: "SELECT", Tables: slices.Concat(tables, heartbeat, placements)}}
	}
}

// tableRights returns the grants of a role as two lists of equal length: the role needs rights[i] on tables[i].
func (d *Traits) tableRights(role string) (tables, rights []string) {
	for _, g := range d.Grants(role) {
		for right := range strings.SplitSeq(g.Rights, ", ") {
			for _, table := range g.Tables {
				tables = append(tables, table)
				rights = append(rights, right)
			}
		}
	}
	return tables, rights
}
