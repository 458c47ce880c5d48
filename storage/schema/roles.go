package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"likewise/storage/sqldb"
)

// role is a kind of login role. pool selects its session limits, and subject describes it in a printed script.
type role struct {
	kind    string
	pool    sqldb.PoolKind
	subject string
}

func roles() []role {
	return []role{
		{kind: sqldb.WriteRole, pool: sqldb.PoolWrite, subject: "Nodes"},
		{kind: sqldb.ReadRole, pool: sqldb.PoolRead, subject: "Readers"},
		{kind: sqldb.SiteRole, pool: sqldb.PoolRead, subject: "A site's own queries"},
	}
}

// plainName matches a database or schema name that can be part of a role name. The name must need no SQL quoting,
// and must not contain "__", which separates the database from the schema in a role name.
var plainName = regexp.MustCompile(`^[a-z0-9]+(_[a-z0-9]+)*$`)

// RolePrefix returns the prefix of one installation's role names. Roles are server-wide, so the prefix depends on
// the database and the schema: two installations on one server must not share roles.
func RolePrefix(database string, schema sqldb.SchemaName) string {
	const maxNameBytes = 63 // PostgreSQL cuts a longer name short

	prefix := "likewise"
	if database != "likewise" {
		prefix += "_" + database
	}
	if !schema.IsDefault() {
		prefix += "__" + schema.String()
	}

	if !plainName.MatchString(database) || !plainName.MatchString(schema.String()) || len(prefix+"_"+sqldb.WriteRole) > maxNameBytes {
		hash := sha256.Sum256([]byte(database + "." + schema.String()))
		return fmt.Sprintf("likewise_%x_", hash[:8])
	}
	return prefix + "_"
}

// databaseName returns the database of a connection. If the URL names none, PostgreSQL uses the user's name.
func databaseName(cfg *pgx.ConnConfig) string { return cmp.Or(cfg.Database, cfg.User) }

// Roles lists the roles of this installation that exist on the server.
func (m Manager) Roles(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeouts.Read)
	defer cancel()

	var names []string
	for _, r := range roles() {
		names = append(names, RolePrefix(databaseName(m.Admin.Config().ConnConfig), m.SQL.Traits.Schema)+r.kind)
	}

	rows, _ := m.Admin.Query(ctx, m.SQL.Text("read_roles"), names) // CollectRows returns the error
	existing, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, fmt.Errorf("read roles: %w", m.AsConnectError(ctx, sqldb.Unavailable(err)))
	}
	return existing, nil
}

// roleSteps returns the steps that create the roles and grant their rights. The steps also set
// session limits on each role, so that the limits apply to every connection.
func roleSteps(d *sqldb.Traits, database string) []Step {
	var steps []Step
	for _, r := range roles() {
		name := RolePrefix(database, d.Schema) + r.kind
		steps = append(steps, createRole(d, name, r.subject), Step{
			Purpose: r.subject + " may connect to the database.",
			SQL:     fmt.Sprintf("GRANT CONNECT ON DATABASE %s TO %s", identifier(database), name),
		}, Step{
			Purpose: r.subject + " may use the schema.",
			SQL:     fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s", d.Schema.Identifier(), name),
		})

		for _, g := range d.Grants(r.kind) {
			tables := d.Schema.Prefix() + strings.Join(g.Tables, ", "+d.Schema.Prefix())
			steps = append(steps, Step{Purpose: r.subject + ".", SQL: fmt.Sprintf("GRANT %s ON TABLE %s TO %s", g.Rights, tables, name)})
		}

		steps = append(steps, limitSteps(d, name, r.pool, r.subject)...)
	}

	if d.Name == sqldb.CockroachDB {
		steps = append(steps, Step{
			Purpose: "Lets a node read how many writes of one statement the cluster pipelines. The node sizes its batches to match.",
			SQL:     "GRANT SYSTEM VIEWCLUSTERSETTING TO " + RolePrefix(database, d.Schema) + sqldb.WriteRole,
		})
	}
	return steps
}

func createRole(d *sqldb.Traits, name, subject string) Step {
	sql := "CREATE ROLE IF NOT EXISTS " + name + " LOGIN"
	if d.Name == sqldb.PostgreSQL {
		sql = fmt.Sprintf("DO $$ BEGIN IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = %s) "+
			"THEN CREATE ROLE %s LOGIN; END IF; END $$", sqldb.Literal(name), name)
	}

	return Step{Purpose: subject + " log in as " + name + ". It has no password: give it one, or certificates.", SQL: sql}
}

// limitSteps returns the steps that store a pool's timeouts and read-only setting on a role.
// The timeouts bound how long a node can hold locks and other resources.
func limitSteps(d *sqldb.Traits, name string, pool sqldb.PoolKind, subject string) []Step {
	var steps []Step
	settings := d.Settings(pool, sqldb.DefaultTimeouts())
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		if !strings.HasSuffix(setting, "_timeout") && setting != "default_transaction_read_only" {
			continue
		}

		steps = append(steps, Step{
			Purpose: subject + ": a limit for every session.",
			SQL:     fmt.Sprintf("ALTER ROLE %s SET %s = %s", name, setting, sqldb.Literal(settings[setting])),
		})
	}
	return steps
}
