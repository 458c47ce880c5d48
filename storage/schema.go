package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/ddl"
	"likewise/storage/pooler"
)

// Statements that read a database's layout; see observe.
const (
	readMoves           statement = "read_moves"
	readClusterRegions  statement = "read_cluster_regions"
	readDatabaseRegions statement = "read_database_regions"
	readSurvivalGoal    statement = "read_survival_goal"
	readLocalities      statement = "read_localities"
	readRegionColumns   statement = "read_region_columns"
)

// Topology says which region serves a slot.
type Topology struct {
	// Epoch increases with every change. The highest epoch is the current one.
	Epoch   int64
	Regions SlotRegions
	// Origin identifies the database. All nodes read the same value, and a copy of the database
	// keeps it.
	Origin string
}

// ErrNoSchema means that Likewise's schema is missing or incomplete.
var ErrNoSchema = errors.New("the database holds no Likewise schema: run 'likewise migrate --regions …'")

// Schema specifies a new database.
type Schema struct {
	// Name is the SQL schema that printed statements name. MigrateTo uses Config.Schema instead.
	Name ddl.SchemaName
	// Homes maps each slot to the region that serves it. On CockroachDB that region also stores
	// the slot's rows. Slot 0's region is the database's primary region.
	Homes SlotRegions
	// Survive is the survival goal on CockroachDB. It defaults to SurviveRegion if the database
	// has three or more regions or already has that goal, else to SurviveZone.
	Survive Survival
	// Roles also creates the roles likewise_write, likewise_read, likewise_stale and
	// likewise_sweep. Each role gets only the rights that its connection pool needs.
	Roles bool
}

// Validate returns an error if a field is missing or invalid.
func (s Schema) Validate() error {
	if slices.Contains(s.Homes[:], "") {
		return errors.New("every slot needs a region")
	}
	if err := s.Name.Validate(); err != nil {
		return err
	}
	return s.survival().check(len(s.Homes.Regions()))
}

func (s Schema) survival() Survival { return s.Survive.orDefault(len(s.Homes.Regions())) }

// Statements returns the steps that create the database, in order. The steps skip objects that
// already exist.
func (s Schema) Statements(dialect Dialect, database string) ([]Step, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	var steps []Step
	if dialect == CockroachDB {
		steps = append(newDatabase(database, s.Homes.Regions(), s.survival()), disableSchemaLock())
	}
	if !s.Name.IsPublic() {
		steps = append(steps, createSchema(s.Name))
	}
	tables, err := ddlData{dialect: dialect.details().in(s.Name), homes: s.Homes, column: placementColumn(1)}.steps(allMigrations)
	if err != nil {
		return nil, err
	}
	steps = append(steps, tables...)
	if s.Roles {
		steps = append(steps, roleSteps(dialect.details().in(s.Name), database)...)
	}
	return steps, nil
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

// Script returns the result of Statements as an SQL script.
func (s Schema) Script(dialect Dialect, database string) (string, error) {
	steps, err := s.Statements(dialect, database)
	if err != nil {
		return "", err
	}
	if dialect == CockroachDB {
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

// Migrate calls MigrateTo with a Schema that sets only Homes.
func (s *Store) Migrate(ctx context.Context, regions SlotRegions) error {
	return s.MigrateTo(ctx, Schema{Homes: regions})
}

// MigrateTo brings the schema up to date, and creates the first topology from Homes if none
// exists. It resumes an interrupted migration, and several nodes may run it at once. Each
// statement is idempotent, runs in its own transaction, and is retried if it conflicts with
// concurrent DDL.
//
// Existing data, placement and topology do not change. A fully migrated database also keeps its
// regions, its survival goal and its retention of old row versions. The default survival goal
// never lowers the goal of an existing database.
//
// MigrateTo returns a ConnectError if it cannot access the database, and a RegionsError if the
// cluster lacks a region. It returns a SurvivalError if Survive is set and differs from the
// existing database's goal.
func (s *Store) MigrateTo(ctx context.Context, spec Schema) error {
	if err := spec.Validate(); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	if spec.Survive != "" && s.Dialect() == PostgreSQL {
		return fmt.Errorf("migrate: %w", ErrSinglePrimary)
	}
	d, err := s.connectSchemaDB(ctx)
	if err != nil {
		return err
	}
	defer d.close(ctx)
	if err := d.migrate(ctx, spec); err != nil {
		return fmt.Errorf("migrate: %w", s.asConnectError(ctx, err))
	}
	return nil
}

// migrate leaves the tables of a newer schema alone: this binary's statements
// could bring back what a later release has removed.
func (d *schemaDB) migrate(ctx context.Context, spec Schema) error {
	version, err := scanVersion(d.conn.QueryRow(ctx, d.sql.text(readVersion)))
	if err != nil {
		return err
	}
	if version.Number > ddl.Current().Number {
		err = version.Check()
	} else {
		err = d.migrateTables(ctx, spec)
	}
	if err != nil || !spec.Roles {
		return err
	}
	return d.runAll(ctx, roleSteps(d.sql.dialect, d.database()))
}

// migrateTables creates or upgrades the tables. It changes nothing if another application's
// table has the name of a Likewise table.
func (d *schemaDB) migrateTables(ctx context.Context, spec Schema) error {
	plan := ddlData{dialect: d.sql.dialect, homes: spec.Homes, column: placementColumn(1)}
	existing, err := d.existingTables(ctx, plan)
	if err != nil {
		return err
	}
	if len(existing) == 0 { // even with IF NOT EXISTS, the statement needs a right on the database
		if err := d.run(ctx, createSchema(d.sql.dialect.schema)); err != nil {
			return err
		}
	}
	if d.sql.dialect.name == CockroachDB {
		if plan, err = d.ensurePlacement(ctx, spec, plan); err != nil {
			return err
		}
	}
	steps, err := plan.steps(allMigrations)
	if err != nil {
		return err
	}
	return d.runAll(ctx, slices.DeleteFunc(steps, func(step Step) bool { return existing.HasAddedColumn(step.SQL) }))
}

// ensurePlacement gives a new database its regions and first placement. It returns template
// data for the current placement, which another node may have written first.
func (d *schemaDB) ensurePlacement(ctx context.Context, spec Schema, plan ddlData) (ddlData, error) {
	if err := d.run(ctx, disableSchemaLock()); err != nil {
		return plan, err
	}
	current, err := d.placement(ctx)
	if err != nil {
		return plan, err
	}
	if current.number > 0 {
		plan = plan.withPlacement(current)
		if plan.migrated, err = d.isMigrated(ctx); err != nil {
			return plan, err
		}
		return plan, d.checkSurvivalGoal(ctx, spec.Survive)
	}
	if err := d.initDatabase(ctx, spec, plan); err != nil {
		return plan, err
	}
	current, err = d.placement(ctx)
	return plan.withPlacement(current), err
}

// withPlacement returns a copy of b that uses the placement's homes and region column.
func (b ddlData) withPlacement(current storedPlacement) ddlData {
	b.homes, b.column = current.homes, placementColumn(current.number)
	return b
}

// isMigrated reports whether a migration has finished, that is, written the first epoch.
func (d *schemaDB) isMigrated(ctx context.Context) (bool, error) {
	_, err := scanTopology(d.conn.Query(ctx, d.sql.text(readTopology)))
	if errors.Is(err, ErrNoSchema) {
		return false, nil
	}
	return err == nil, err
}

// checkSurvivalGoal returns a SurvivalError if goal is set and differs from the database's
// goal.
func (d *schemaDB) checkSurvivalGoal(ctx context.Context, goal Survival) error {
	if goal == "" {
		return nil
	}
	layout, err := d.observeDatabase(ctx)
	if err == nil && layout.Survive != goal {
		err = &SurvivalError{layout.Survive}
	}
	return err
}

// initDatabase sets the regions, survival goal and first placement. They must exist before the
// first REGIONAL BY ROW table.
func (d *schemaDB) initDatabase(ctx context.Context, spec Schema, plan ddlData) error {
	layout, err := d.observeDatabase(ctx)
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
	first, err := plan.steps(placementMigrations)
	if err != nil {
		return err
	}
	return d.runAll(ctx, append(steps, first...))
}

// asConnectError wraps err in a ConnectError if err has a known ConnectReason.
func (s *Store) asConnectError(ctx context.Context, err error) error {
	if ctx.Err() != nil || reasonOf(err) == ReasonOther {
		return err
	}
	return s.target.connectError(reasonOf(err), err)
}

// Topology reads the current topology. It returns ErrNoSchema if none exists, and a
// ConnectError if it cannot access the database.
func (s *Store) Topology(ctx context.Context) (Topology, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var t Topology
	_, err := s.primary.Query(ctx, s.reads, func(rows pgx.Rows) (err error) {
		t, err = scanTopology(rows, nil)
		return err
	}, s.sql.text(readTopology))
	switch {
	case errors.Is(err, ErrNoSchema), isUndefinedTable(err):
		return Topology{}, ErrNoSchema
	case err != nil:
		return Topology{}, fmt.Errorf("read topology: %w", s.asConnectError(ctx, unavailable(err)))
	default:
		s.loadPlacement(ctx)
		return t, nil
	}
}

// scanTopology scans the result of readTopology.
func scanTopology(rows pgx.Rows, _ error) (t Topology, err error) { // ForEachRow returns the error
	var read slotCollector
	var slot int64
	var region string
	var written time.Time
	_, err = pgx.ForEachRow(rows, []any{&t.Epoch, &slot, &region, &written}, func() error { return read.put(slot, region) })
	switch {
	case isUndefinedTable(err) || err == nil && read.complete() != nil:
		return Topology{}, ErrNoSchema
	case err != nil:
		return Topology{}, err
	}
	t.Regions, t.Origin = read.regions, written.UTC().Format(time.RFC3339Nano)
	return t, nil
}

func isUndefinedTable(err error) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (pgErr.SQLState() == "42P01" || pgErr.SQLState() == "3F000") // the table is missing, or its schema
}

// NextIncarnation returns a number higher than any returned before for this node name.
func (s *Store) NextIncarnation(ctx context.Context, node string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var incarnation int64
	batch := &pgx.Batch{}
	batch.Queue(s.sql.text(nextIncarnation), node).QueryRow(func(row pgx.Row) error { return row.Scan(&incarnation) })
	if err := pooler.Send(ctx, s.writes, batch); err != nil {
		return 0, fmt.Errorf("allocate an incarnation for %q: %w", node, s.asConnectError(ctx, unavailable(err)))
	}
	return incarnation, nil
}
