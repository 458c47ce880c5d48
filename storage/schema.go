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

// The statements that read what a database is like; see observe.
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
	// Epoch rises with every change; the highest one is in force.
	Epoch   int64
	Regions [Slots]string
	// Origin tells the database from others: it is the same for all who read it,
	// and stays in a copy.
	Origin string
}

// ErrNoSchema means that the database holds no Likewise, or only part of it.
var ErrNoSchema = errors.New("the database holds no Likewise schema: run 'likewise migrate --regions …'")

// Schema is what a new database is to be like.
type Schema struct {
	// Name is the SQL schema that printed statements name. MigrateTo uses Config.Schema instead.
	Name ddl.SchemaName
	// Homes says which region serves a slot, and on CockroachDB also where the
	// slot's rows lie. Slot 0's is the database's primary region.
	Homes [Slots]string
	// Survive is what the database outlives, on CockroachDB. Default: the loss of a
	// region with three regions or more, or where the database does so already; else
	// that of a zone.
	Survive Survival
	// Roles also makes the roles likewise_write, likewise_read, likewise_stale and likewise_sweep,
	// with no more rights than a node's connections of that kind need.
	Roles bool
}

// Validate says what is missing or cannot be.
func (s Schema) Validate() error {
	if slices.Contains(s.Homes[:], "") {
		return errors.New("every slot needs a region")
	}
	if err := s.Name.Validate(); err != nil {
		return err
	}
	return s.survival().check(len(regionsOf(&s.Homes)))
}

func (s Schema) survival() Survival { return s.Survive.orDefault(len(regionsOf(&s.Homes))) }

// Statements are what makes a database on a server that holds none, in order.
// Whatever of it is there already, they leave alone.
func (s Schema) Statements(dialect Dialect, database string) ([]Step, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	var steps []Step
	if dialect == CockroachDB {
		steps = append(newDatabase(database, regionsOf(&s.Homes), s.survival()), unlocked())
	}
	if !s.Name.IsPublic() {
		steps = append(steps, createSchema(s.Name))
	}
	tables, err := blueprint{dialect: dialect.details().in(s.Name), homes: s.Homes, column: placementColumn(1)}.tables(allMigrations)
	if err != nil {
		return nil, err
	}
	steps = append(steps, tables...)
	if s.Roles {
		steps = append(steps, roles(dialect.details().in(s.Name), database)...)
	}
	return steps, nil
}

// forOneUse begins a script: its statements can be repeated, but say how a
// database begins, and not how it is to be later.
const forOneUse = `-- For a new database. Run again later, it puts back this primary region, this survival goal and these settings of
-- tables, whatever was changed since. Then "likewise migrate --database-url …" adds what is missing and leaves the rest,
-- and "likewise topology plan" says how regions, the survival goal and the homes of slots are changed.

`

// forOperators is about the cluster, not about this database, and takes rights
// that the service does not need.
const forOperators = `-- For the operator of the cluster, once, in the system tenant. Without it a batch of writes is cut to 32 changes.
-- SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048;
-- (In older versions: kv.transaction.write_pipelining_max_batch_size.)
-- Start the nodes with --max-offset=250ms, and give Likewise the same --max-clock-offset: counts are younger by the difference.

`

// Script is what Statements lists, as a text to run.
func (s Schema) Script(dialect Dialect, database string) (string, error) {
	steps, err := s.Statements(dialect, database)
	if err != nil {
		return "", err
	}
	if dialect == CockroachDB {
		return forOneUse + forOperators + Script(steps), nil
	}
	return Script(steps), nil
}

// Script writes steps as a text to run, each with its purpose.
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

// Migrate is MigrateTo with nothing but regions.
func (s *Store) Migrate(ctx context.Context, regions [Slots]string) error {
	return s.MigrateTo(ctx, Schema{Homes: regions})
}

// MigrateTo brings the schema up to date, and where there is no topology yet
// makes that of the Schema. It is repeatable, goes on where an earlier one
// stopped, and is safe when several nodes do it at once: each statement stands
// alone and is repeatable itself, and one that met another is run again.
// Existing data stays, and so does where it lies and who serves it. What a
// database that is complete was told of its regions, its survival goal and for how
// long old versions are kept, stays too. A goal that the Schema does not name is
// never lower than that of a database which somebody made before.
//
// Where the database does not let it, the error is a ConnectError; where the
// cluster lacks a region, a RegionsError; where the database was made with
// another survival goal than the Schema names, a SurvivalError.
func (s *Store) MigrateTo(ctx context.Context, schema Schema) error {
	if err := schema.Validate(); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	if schema.Survive != "" && s.Dialect() == PostgreSQL {
		return fmt.Errorf("migrate: %w", ErrOneWriter)
	}
	d, err := s.shape(ctx)
	if err != nil {
		return err
	}
	defer d.close(ctx)
	if err := d.migrate(ctx, schema); err != nil {
		return fmt.Errorf("migrate: %w", s.atStart(ctx, err))
	}
	return nil
}

// migrate leaves the tables of a newer schema alone: this binary's statements
// could bring back what a later release has removed.
func (d *shaper) migrate(ctx context.Context, schema Schema) error {
	version, err := scanVersion(d.conn.QueryRow(ctx, d.sql.text(readVersion)))
	if err != nil {
		return err
	}
	if version.Number > ddl.Current().Number {
		err = version.Check()
	} else {
		err = d.migrateTables(ctx, schema)
	}
	if err != nil || !schema.Roles {
		return err
	}
	return d.runAll(ctx, roles(d.sql.dialect, d.database()))
}

// migrateTables changes nothing if a foreign table has one of its names.
func (d *shaper) migrateTables(ctx context.Context, schema Schema) error {
	plan := blueprint{dialect: d.sql.dialect, homes: schema.Homes, column: placementColumn(1)}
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
		if plan, err = d.place(ctx, schema, plan); err != nil {
			return err
		}
	}
	steps, err := plan.tables(allMigrations)
	if err != nil {
		return err
	}
	return d.runAll(ctx, slices.DeleteFunc(steps, func(step Step) bool { return existing.HasAddedColumn(step.SQL) }))
}

// place gives a new database its regions and its first placement, and returns
// the plan for the placement in force: that of whoever came first.
func (d *shaper) place(ctx context.Context, schema Schema, plan blueprint) (blueprint, error) {
	if err := d.run(ctx, unlocked()); err != nil {
		return plan, err
	}
	in, err := d.placement(ctx)
	if err != nil {
		return plan, err
	}
	if in.number > 0 {
		plan = plan.by(in)
		if plan.complete, err = d.complete(ctx); err != nil {
			return plan, err
		}
		return plan, d.outlives(ctx, schema.Survive)
	}
	if err := d.found(ctx, schema, plan); err != nil {
		return plan, err
	}
	in, err = d.placement(ctx)
	return plan.by(in), err
}

// by is the blueprint for a placement.
func (b blueprint) by(in inForce) blueprint {
	b.homes, b.column = in.homes, placementColumn(in.number)
	return b
}

// complete reports whether a migration came to its end: the first epoch.
func (d *shaper) complete(ctx context.Context) (bool, error) {
	_, err := topologyOf(d.conn.Query(ctx, d.sql.text(readTopology)))
	if errors.Is(err, ErrNoSchema) {
		return false, nil
	}
	return err == nil, err
}

// outlives reports a goal that is not that of a database which is there already.
func (d *shaper) outlives(ctx context.Context, goal Survival) error {
	if goal == "" {
		return nil
	}
	layout, err := d.observeDatabase(ctx)
	if err == nil && layout.Survive != goal {
		err = &SurvivalError{layout.Survive}
	}
	return err
}

// found prepares a database for its first table by row.
func (d *shaper) found(ctx context.Context, schema Schema, plan blueprint) error {
	layout, err := d.observeDatabase(ctx)
	if err != nil {
		return err
	}
	goal := schema.survival()
	if schema.Survive == "" && layout.Survive == SurviveRegion {
		goal = SurviveRegion // a default takes nothing away
	}
	steps, err := layout.settle(regionsOf(&schema.Homes), goal)
	if err != nil {
		return err
	}
	first, err := plan.tables(placementMigrations)
	if err != nil {
		return err
	}
	return d.runAll(ctx, append(steps, first...))
}

// atStart turns an error into a ConnectError where it is one of those reasons.
func (s *Store) atStart(ctx context.Context, err error) error {
	if ctx.Err() != nil || reasonOf(err) == ReasonOther {
		return err
	}
	return s.target.refused(reasonOf(err), err)
}

// Topology reads the topology in force. It returns ErrNoSchema where there is
// none, and a ConnectError where the database does not let it.
func (s *Store) Topology(ctx context.Context) (Topology, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var t Topology
	_, err := s.primary.Query(ctx, s.reads, func(rows pgx.Rows) (err error) {
		t, err = topologyOf(rows, nil)
		return err
	}, s.sql.text(readTopology))
	switch {
	case errors.Is(err, ErrNoSchema), isUndefinedTable(err):
		return Topology{}, ErrNoSchema
	case err != nil:
		return Topology{}, fmt.Errorf("read topology: %w", s.atStart(ctx, unavailable(err)))
	default:
		s.learnPlacement(ctx)
		return t, nil
	}
}

// topologyOf reads the rows of readTopology.
func topologyOf(rows pgx.Rows, _ error) (t Topology, err error) { // ForEachRow returns the error
	var read slotRegions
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

// NextIncarnation returns a number that no earlier start of a node of this name
// was given, and that is higher than all of theirs.
func (s *Store) NextIncarnation(ctx context.Context, node string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var incarnation int64
	batch := &pgx.Batch{}
	batch.Queue(s.sql.text(nextIncarnation), node).QueryRow(func(row pgx.Row) error { return row.Scan(&incarnation) })
	if err := pooler.Send(ctx, s.writes, batch); err != nil {
		return 0, fmt.Errorf("draw an incarnation for %q: %w", node, s.atStart(ctx, unavailable(err)))
	}
	return incarnation, nil
}
