package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Spec specifies a new database.
type Spec struct {
	// Name is the SQL schema to use when SQL is only generated. A real migration ignores Name, and uses
	// the schema that the database was opened with.
	Name sqldb.SchemaName
	// Homes maps each slot to the region that serves it. On CockroachDB that region also stores
	// the slot's rows. Slot 0's region is the database's primary region.
	Homes storage.SlotRegions
	// Survive is the failure that a CockroachDB database must survive. The default is the loss of a
	// region if the database has three or more regions or already has that goal, else the loss of a zone.
	Survive Survival
	// Roles also creates the login roles, whose names begin with [RolePrefix].
	// Each role gets only the rights that it needs.
	Roles bool
}

// Validate returns an error if a field is missing or invalid.
func (s Spec) Validate() error {
	if slices.Contains(s.Homes[:], "") {
		return errors.New("every slot needs a region")
	}
	if err := s.Name.Validate(); err != nil {
		return err
	}
	return s.survival().Check(len(s.Homes.Regions()))
}

func (s Spec) survival() Survival { return s.Survive.orDefault(len(s.Homes.Regions())) }

// Statements returns the steps that create the database, in order. The steps skip objects that
// already exist.
func (s Spec) Statements(dialect sqldb.Dialect, database string) ([]Step, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}

	var steps []Step
	if dialect == sqldb.CockroachDB {
		steps = append(newDatabase(database, s.Homes.Regions(), s.survival()), disableSchemaLock())
	}
	steps = append(steps, createSchema(s.Name))

	ddl := ddlData{dialect: dialect.Traits().WithSchema(s.Name), homes: s.Homes, column: sqldb.PlacementColumn(1), FirstMigration: true}
	tables, err := ddl.steps(allMigrations)
	if err != nil {
		return nil, err
	}
	steps = append(steps, tables...)

	if s.Roles {
		steps = append(steps, roleSteps(ddl.dialect, database)...)
	}
	return steps, nil
}

// createSchema returns the statement that creates the SQL schema for Likewise's tables, if that schema is missing.
func createSchema(name sqldb.SchemaName) Step {
	return Step{Purpose: "The schema that holds all tables.", SQL: "CREATE SCHEMA IF NOT EXISTS " + name.Identifier()}
}

// scriptHeader warns that a script describes a new database: running the script again reverts
// an operator's later changes.
const scriptHeader = `-- For a new database. Running this script again resets the primary region, the survival goal and the table settings.
-- For an existing database, "likewise migrate --database-url …" adds only the missing objects,
-- and "likewise topology plan" shows how to change regions, the survival goal and the homes of slots.

`

// operatorAdvice lists cluster-wide settings. Changing them requires rights that the service
// does not need.
const operatorAdvice = `-- For the operator of the cluster, once, in the system tenant. Without it a batch of writes is cut to 32 changes.
-- SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048;
-- (In older versions: kv.transaction.write_pipelining_max_batch_size.)
-- Start the nodes with --max-offset=250ms, and give Likewise the same --max-clock-offset: counts are fresher by the difference.

`

// Script returns the SQL script that creates the database that s describes.
func (s Spec) Script(dialect sqldb.Dialect, database string) (string, error) {
	steps, err := s.Statements(dialect, database)
	if err != nil {
		return "", err
	}

	if dialect == sqldb.CockroachDB {
		return scriptHeader + operatorAdvice + Script(steps), nil
	}
	return Script(steps), nil
}

// Script formats steps as an SQL script, with each step's purpose as a comment.
func Script(steps []Step) string {
	var text strings.Builder
	for i, step := range steps {
		if i > 0 {
			text.WriteString("\n")
		}

		fmt.Fprintf(&text, "-- %s\n", step.Purpose)
		if step.Rewrites != "" {
			fmt.Fprintf(&text, "-- This rewrites %s.\n", step.Rewrites)
		}
		fmt.Fprintf(&text, "%s;\n", step.SQL)
	}

	return text.String()
}

// Migrate brings the schema up to date, and creates the first topology from Homes if none
// exists. It resumes an interrupted migration, and several nodes may run it at once. Each
// statement is idempotent, runs in its own transaction, and is retried if it conflicts with
// concurrent DDL.
//
// Existing data does not change, nor do the regions that store and serve each slot. A fully migrated
// database also keeps its regions, its survival goal and its retention of old row versions. The default
// survival goal never lowers the goal of an existing database.
//
// Migrate returns a ConnectError if it cannot access the database, and a RegionsError if the
// cluster lacks a region. It returns a SurvivalError if Survive is set and differs from the
// existing database's goal.
func (m Manager) Migrate(ctx context.Context, spec Spec) error {
	if err := spec.Validate(); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	if spec.Survive != "" && m.Dialect() == sqldb.PostgreSQL {
		return fmt.Errorf("migrate: %w", ErrSinglePrimary)
	}

	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return err
	}
	defer d.close(ctx)

	if err := d.migrate(ctx, spec); err != nil {
		err = m.AsConnectError(ctx, err)
		if refused, ok := errors.AsType[*sqldb.ConnectError](err); ok && refused.Reason == sqldb.ReasonNoRights {
			rows, _ := d.conn.Query(ctx, d.sql.Text("missing_create_right"))
			refused.Missing, _ = pgx.CollectRows(rows, pgx.RowTo[string]) // without the GRANT, the error still names its cause
		}
		return fmt.Errorf("migrate: %w", err)
	}
	return nil
}

// migrate creates or upgrades the tables and, if requested, the roles.
func (d *schemaDB) migrate(ctx context.Context, spec Spec) error {
	stored, err := scanVersion(d.conn.QueryRow(ctx, d.sql.Text("read_version")))
	if err != nil {
		return err
	}
	if err := stored.check(); errors.Is(err, ErrBinaryTooOld) || errors.Is(err, ErrSchemaDiffers) {
		return err
	}

	// In a newer schema, this binary's statements could recreate objects that a later release has removed.
	if stored.Number <= CurrentVersion().Number {
		if err := d.migrateTables(ctx, spec, stored); err != nil {
			return err
		}
	}

	if !spec.Roles {
		return nil
	}
	return d.runAll(ctx, roleSteps(d.sql.Traits, d.database()))
}

// migrateTables creates or upgrades the tables. It changes nothing if another application's
// table has the name of a Likewise table.
func (d *schemaDB) migrateTables(ctx context.Context, spec Spec, stored Version) error {
	ddl := ddlData{dialect: d.sql.Traits, homes: spec.Homes, column: sqldb.PlacementColumn(1), FirstMigration: stored == Version{}}

	existing, err := d.existingTables(ctx, ddl)
	if err != nil {
		return err
	}

	if len(existing) == 0 { // only for a missing schema: even with IF NOT EXISTS, CREATE SCHEMA needs a right on the database
		if err := d.run(ctx, createSchema(d.sql.Traits.Schema)); err != nil {
			return err
		}
	}

	if ddl.CockroachDB() {
		placement, err := d.ensurePlacement(ctx, spec, ddl)
		if err != nil {
			return err
		}
		ddl.homes = placement.Homes
		ddl.column = sqldb.PlacementColumn(placement.Number)
	}

	steps, err := ddl.steps(allMigrations)
	if err != nil {
		return err
	}

	return d.runAll(ctx, slices.DeleteFunc(steps, func(step Step) bool { return existing.isApplied(step.SQL) }))
}

// ensurePlacement adds a new database's regions, and records which region stores each slot. It returns the
// recorded placement. That placement differs from spec if another migration recorded other regions first.
func (d *schemaDB) ensurePlacement(ctx context.Context, spec Spec, ddl ddlData) (sqldb.StoredPlacement, error) {
	if err := d.run(ctx, disableSchemaLock()); err != nil {
		return sqldb.StoredPlacement{}, err
	}

	current, err := d.placement(ctx)
	if err != nil {
		return current, err
	}
	if current.Number > 0 {
		return current, d.checkSurvivalGoal(ctx, spec.Survive)
	}

	if err := d.initDatabase(ctx, spec, ddl); err != nil {
		return current, err
	}
	return d.placement(ctx)
}

// checkSurvivalGoal returns a SurvivalError if goal is set and differs from the database's
// goal.
func (d *schemaDB) checkSurvivalGoal(ctx context.Context, goal Survival) error {
	if goal == "" {
		return nil
	}

	layout, err := d.readRegions(ctx)
	if err != nil {
		return err
	}
	if layout.Survive != goal {
		return &SurvivalError{layout.Survive}
	}

	return nil
}

// initDatabase sets the database's regions and survival goal, and records which region stores each slot.
// It must run before the first REGIONAL BY ROW table is created.
func (d *schemaDB) initDatabase(ctx context.Context, spec Spec, ddl ddlData) error {
	layout, err := d.readRegions(ctx)
	if err != nil {
		return err
	}

	goal := spec.survival()
	if spec.Survive == "" && layout.Survive == SurviveRegion {
		goal = SurviveRegion // the default never lowers the goal
	}
	steps, err := layout.regionSteps(spec.Homes.Regions(), goal)
	if err != nil {
		return err
	}

	first, err := ddl.steps(placementMigrations)
	if err != nil {
		return err
	}

	return d.runAll(ctx, append(steps, first...))
}

// Topology reads which region serves each slot. It returns sqldb.ErrNoSchema if the database was not
// migrated, and a sqldb.ConnectError if it cannot access the database.
func (m Manager) Topology(ctx context.Context) (storage.Topology, error) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeouts.Read)
	defer cancel()

	t, err := sqldb.RetryRead(ctx, m.Reads, func() (t storage.Topology, err error) {
		identity, err := m.Primary.Query(ctx, m.Reads, func(rows pgx.Rows) (err error) {
			t, err = scanTopology(rows, nil)
			return err
		}, m.SQL.Text(sqldb.ReadTopology))
		if err == nil && m.Dialect() == sqldb.CockroachDB { // the identity of the last heartbeat may be outdated
			err = m.Reads.QueryRow(ctx, m.SQL.Text("read_identity")).Scan(&identity)
		}

		t.Identity = identity
		return t, err
	})

	switch {
	case errors.Is(err, sqldb.ErrNoSchema), sqldb.IsUndefinedTable(err):
		return storage.Topology{}, sqldb.ErrNoSchema
	case err != nil:
		return storage.Topology{}, fmt.Errorf("read topology: %w", m.AsConnectError(ctx, sqldb.Unavailable(err)))
	default:
		m.LoadPlacement(ctx)
		return t, nil
	}
}

// scanTopology scans the rows of sqldb.ReadTopology: the serving region of each slot. It returns
// sqldb.ErrNoSchema if the table or a slot is missing.
func scanTopology(rows pgx.Rows, _ error) (t storage.Topology, err error) { // ForEachRow returns the error
	var read sqldb.SlotCollector
	var slot int64
	var region string
	var written time.Time

	if conn := rows.Conn(); conn != nil { // nil if the pool could not connect
		t.Server = conn.PgConn().Conn().RemoteAddr().String()
	}

	_, err = pgx.ForEachRow(rows, []any{&t.Epoch, &slot, &region, &written}, func() error { return read.Put(slot, region) })
	switch {
	case sqldb.IsUndefinedTable(err) || err == nil && read.Complete() != nil:
		return storage.Topology{}, sqldb.ErrNoSchema
	case err != nil:
		return storage.Topology{}, err
	}

	t.Regions = read.Regions
	t.Origin = written.UTC().Format(time.RFC3339Nano)
	return t, nil
}
