package storage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

const readRoles statement = "read_roles"

// The roles that connections of a node log in as, one for each kind of its
// pools. They have no password: the operator gives them one, or certificates.
const (
	WriteRole = "likewise_write" // --database-url
	ReadRole  = "likewise_read"  // --read-url
	StaleRole = "likewise_stale" // --replica-url
	SweepRole = "likewise_sweep" // --sweep-url
)

// Roles lists which of the roles there are, on the whole server.
func (s *Store) Roles(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	rows, _ := s.admin.Query(ctx, s.sql.text(readRoles)) // CollectRows returns the error
	roles, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("read roles: %w", s.atStart(ctx, unavailable(err)))
	}
	return roles, nil
}

// grant is what a role may do to tables.
type grant struct {
	rights string
	tables []string
}

// grants are the least rights of a role. To lock rows takes the right to update
// them, and only the sweeper may delete.
func (d *dialect) grants(role string) []grant {
	placed, beats := []string{"placements"}, []string(nil)
	if d.name == PostgreSQL {
		placed, beats = nil, []string{"heartbeat"}
	}
	switch role {
	case WriteRole:
		return []grant{
			{rights: "SELECT", tables: slices.Concat([]string{"topology", "erasure_key"}, placed)},
			{rights: "SELECT, INSERT", tables: []string{"changes", "audits"}},
			{rights: "SELECT, UPDATE", tables: []string{"slots", "cursors"}},
			{rights: "SELECT, INSERT, UPDATE", tables: slices.Concat([]string{"nodes", "videos", "reactions", "counter_shards", "idempotency", "erasures", "likewise_imports"}, beats)},
		}
	case SweepRole:
		return []grant{
			{rights: "SELECT, DELETE", tables: []string{"reactions", "idempotency"}},
			{rights: "SELECT, UPDATE, DELETE", tables: []string{"changes"}},
			{rights: "SELECT, UPDATE", tables: []string{"slots"}},
			{rights: "SELECT, INSERT, UPDATE", tables: []string{"cursors"}},
		}
	case ReadRole:
		return []grant{{rights: "SELECT", tables: slices.Concat([]string{"topology"}, placed, []string{"videos", "reactions", "counter_shards", "changes", "cursors", "audits"}, beats)}}
	default:
		return []grant{{rights: "SELECT", tables: slices.Concat([]string{"topology", "videos", "counter_shards", "cursors"}, beats)}}
	}
}

// roles makes the roles, with their rights and the limits of their sessions, so
// that no connection can forget those.
func roles(d *dialect, database string) []Step {
	var steps []Step
	for _, r := range []struct {
		name string
		pool role
		is   string
	}{
		{name: WriteRole, pool: roleWrite, is: "A node's writes"},
		{name: ReadRole, pool: roleRead, is: "A node's strong reads"},
		{name: StaleRole, pool: roleStale, is: "A node's follower reads"},
		{name: SweepRole, pool: roleAdmin, is: "A node's deletions"},
	} {
		steps = append(steps, d.createRole(r.name, r.is),
			Step{Purpose: r.is + " reach the database.", SQL: fmt.Sprintf("GRANT CONNECT ON DATABASE %s TO %s", identifier(database), r.name)},
			Step{Purpose: r.is + " see its tables.", SQL: fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s", d.schema.Identifier(), r.name)})
		for _, g := range d.grants(r.name) {
			tables := d.schema.Prefix() + strings.Join(g.tables, ", "+d.schema.Prefix())
			steps = append(steps, Step{Purpose: r.is + ".", SQL: fmt.Sprintf("GRANT %s ON TABLE %s TO %s", g.rights, tables, r.name)})
		}
		steps = append(steps, d.limits(r.name, r.pool, r.is)...)
	}
	if d.name == CockroachDB {
		steps = append(steps, Step{
			Purpose: "A node reads how many writes of one statement the cluster sends at once, and makes its batches as big.",
			SQL:     "GRANT SYSTEM VIEWCLUSTERSETTING TO " + WriteRole,
		})
	}
	return steps
}

func (d *dialect) createRole(name, is string) Step {
	step := Step{Purpose: is + " log in as " + name + ". It has no password: give it one, or certificates.", SQL: "CREATE ROLE IF NOT EXISTS " + name + " LOGIN"}
	if d.name == PostgreSQL {
		step.SQL = fmt.Sprintf("DO $$ BEGIN IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = %s) THEN CREATE ROLE %s LOGIN; END IF; END $$", literal(name), name)
	}
	return step
}

// limits are those session settings of a pool that bound what a node can hold,
// and the one that keeps readers from writing.
func (d *dialect) limits(name string, pool role, is string) []Step {
	var steps []Step
	settings := d.settings(pool)
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		if !strings.HasSuffix(setting, "_timeout") && setting != "default_transaction_read_only" {
			continue
		}
		steps = append(steps, Step{
			Purpose: is + ": a limit of every session.",
			SQL:     fmt.Sprintf("ALTER ROLE %s SET %s = %s", name, setting, literal(settings[setting])),
		})
	}
	return steps
}
