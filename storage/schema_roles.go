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

// The login roles of a node, one for each kind of connection pool. They have no password: the
// operator adds passwords or certificates.
const (
	WriteRole = "likewise_write" // --database-url
	ReadRole  = "likewise_read"  // --read-url
	StaleRole = "likewise_stale" // --replica-url
	SweepRole = "likewise_sweep" // --sweep-url
)

// Roles lists the Likewise roles that exist on the server.
func (s *Store) Roles(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	rows, _ := s.admin.Query(ctx, s.sql.text(readRoles)) // CollectRows returns the error
	roles, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("read roles: %w", s.asConnectError(ctx, unavailable(err)))
	}
	return roles, nil
}

// grant is a list of rights on tables.
type grant struct {
	rights string
	tables []string
}

// grants returns the minimum rights of a role. Locking rows requires the UPDATE right. Only the
// sweeper may delete.
func (d *dialect) grants(role string) []grant {
	placementTables, heartbeatTables := []string{"placements"}, []string(nil)
	if d.name == PostgreSQL {
		placementTables, heartbeatTables = nil, []string{"heartbeat"}
	}
	switch role {
	case WriteRole:
		return []grant{
			{rights: "SELECT", tables: slices.Concat([]string{"topology", "erasure_key"}, placementTables)},
			{rights: "SELECT, INSERT", tables: []string{"changes", "audits"}},
			{rights: "SELECT, UPDATE", tables: []string{"slots", "cursors"}},
			{rights: "SELECT, INSERT, UPDATE", tables: slices.Concat([]string{"nodes", "videos", "reactions", "counter_shards", "idempotency", "erasures", "likewise_imports"}, heartbeatTables)},
		}
	case SweepRole:
		return []grant{
			{rights: "SELECT, DELETE", tables: []string{"reactions", "idempotency"}},
			{rights: "SELECT, UPDATE, DELETE", tables: []string{"changes"}},
			{rights: "SELECT, UPDATE", tables: []string{"slots"}},
			{rights: "SELECT, INSERT, UPDATE", tables: []string{"cursors"}},
		}
	case ReadRole:
		return []grant{{rights: "SELECT", tables: slices.Concat([]string{"topology"}, placementTables, []string{"videos", "reactions", "counter_shards", "changes", "cursors", "audits"}, heartbeatTables)}}
	default:
		return []grant{{rights: "SELECT", tables: slices.Concat([]string{"topology", "videos", "counter_shards", "cursors"}, heartbeatTables)}}
	}
}

// roleSteps returns the steps that create the roles and grant their rights. The steps also set
// session limits on each role, so that the limits apply to every connection.
func roleSteps(d *dialect, database string) []Step {
	var steps []Step
	for _, r := range []struct {
		name    string
		pool    role
		subject string
	}{
		{name: WriteRole, pool: roleWrite, subject: "A node's writes"},
		{name: ReadRole, pool: roleRead, subject: "A node's strong reads"},
		{name: StaleRole, pool: roleStale, subject: "A node's follower reads"},
		{name: SweepRole, pool: roleAdmin, subject: "A node's deletions"},
	} {
		steps = append(steps, d.createRole(r.name, r.subject),
			Step{Purpose: r.subject + " may connect to the database.", SQL: fmt.Sprintf("GRANT CONNECT ON DATABASE %s TO %s", identifier(database), r.name)},
			Step{Purpose: r.subject + " may use the schema.", SQL: fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s", d.schema.Identifier(), r.name)})
		for _, g := range d.grants(r.name) {
			tables := d.schema.Prefix() + strings.Join(g.tables, ", "+d.schema.Prefix())
			steps = append(steps, Step{Purpose: r.subject + ".", SQL: fmt.Sprintf("GRANT %s ON TABLE %s TO %s", g.rights, tables, r.name)})
		}
		steps = append(steps, d.limitSteps(r.name, r.pool, r.subject)...)
	}
	if d.name == CockroachDB {
		steps = append(steps, Step{
			Purpose: "Lets a node read how many writes of one statement the cluster pipelines. The node sizes its batches to match.",
			SQL:     "GRANT SYSTEM VIEWCLUSTERSETTING TO " + WriteRole,
		})
	}
	return steps
}

func (d *dialect) createRole(name, subject string) Step {
	step := Step{Purpose: subject + " log in as " + name + ". It has no password: give it one, or certificates.", SQL: "CREATE ROLE IF NOT EXISTS " + name + " LOGIN"}
	if d.name == PostgreSQL {
		step.SQL = fmt.Sprintf("DO $$ BEGIN IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = %s) THEN CREATE ROLE %s LOGIN; END IF; END $$", literal(name), name)
	}
	return step
}

// limitSteps returns the steps that store a pool's timeouts and read-only setting on a role.
// The timeouts bound how long a node can hold locks and other resources.
func (d *dialect) limitSteps(name string, pool role, subject string) []Step {
	var steps []Step
	settings := d.settings(pool)
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		if !strings.HasSuffix(setting, "_timeout") && setting != "default_transaction_read_only" {
			continue
		}
		steps = append(steps, Step{
			Purpose: subject + ": a limit for every session.",
			SQL:     fmt.Sprintf("ALTER ROLE %s SET %s = %s", name, setting, literal(settings[setting])),
		})
	}
	return steps
}
