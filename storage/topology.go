package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/ddl"
)

// Layout is what a database is like, as far as a plan may change it.
type Layout struct {
	Dialect  Dialect
	Database string
	Schema   ddl.SchemaName

	// Epoch and Served are the topology in force: which region serves a slot.
	Epoch  int64
	Served [Slots]string

	// The rest is of CockroachDB only.

	// Cluster are the regions that nodes of the cluster are in.
	Cluster []string
	// Primary is the database's primary region, "" if it was made without regions.
	Primary string
	// Regions are those of the database.
	Regions []string
	Survive Survival
	// Placement and Placed are the placement in force: where a slot's rows lie.
	Placement int64
	Placed    [Slots]string
	// Moves are placements that were begun and are not in force, in order.
	Moves []Move
	// Tables are those whose rows lie by their slot.
	Tables []Table
	// UnderWay are changes of this database's schema that have not ended, in words:
	// what is observed beside them may soon be otherwise.
	UnderWay string
}

// Move is a placement that was begun.
type Move struct {
	Placement int64
	Homes     [Slots]string
}

// Table is one whose rows lie by their slot.
type Table struct {
	Name string
	// By is the column that says where a row lies.
	By string
	// Columns are all that were made for it: one for each placement that was begun
	// and whose column was not dropped yet.
	Columns []string
}

// slotColumns are the tables by row, in the order in which they are changed, and
// their column with the slot.
func slotColumns() []struct{ table, slot string } {
	return []struct{ table, slot string }{
		{table: "slots", slot: "slot"},
		{table: "reactions", slot: "slot"},
		{table: "counter_shards", slot: "counter_slot"},
		{table: "changes", slot: "slot"},
		{table: "idempotency", slot: "slot"},
		{table: "cursors", slot: "slot"},
		{table: "audits", slot: "counter_slot"},
	}
}

// Layout is what a database is like that the Schema's statements have just made.
func (s Schema) Layout(dialect Dialect, database string) Layout {
	layout := Layout{Dialect: dialect, Database: database, Schema: s.Name, Epoch: 1, Served: s.Homes}
	if dialect != CockroachDB {
		return layout
	}
	layout.Regions = regionsOf(&s.Homes)
	layout.Cluster, layout.Primary, layout.Survive = slices.Clone(layout.Regions), layout.Regions[0], s.survival()
	layout.Placement, layout.Placed = 1, s.Homes
	for _, t := range slotColumns() {
		layout.Tables = append(layout.Tables, Table{Name: t.table, By: placementColumn(1), Columns: []string{placementColumn(1)}})
	}
	return layout
}

// observeTimeout is generous: SHOW TABLES asks for statistics.
const observeTimeout = 20 * time.Second

// Layout observes what the database is like. It returns ErrNoSchema where nothing
// was migrated, and a ConnectError where the database does not let it.
func (s *Store) Layout(ctx context.Context) (Layout, error) {
	d, err := s.shape(ctx)
	if err != nil {
		return Layout{}, err
	}
	defer d.close(ctx)
	ctx, cancel := context.WithTimeoutCause(ctx, observeTimeout, errNoAnswer)
	defer cancel()
	layout, err := d.observe(ctx)
	switch {
	case errors.Is(err, ErrNoSchema) || isUndefinedTable(err):
		return Layout{}, ErrNoSchema
	case err != nil:
		return Layout{}, fmt.Errorf("observe the database: %w", s.atStart(ctx, err))
	default:
		return layout, nil
	}
}

func (d *shaper) observe(ctx context.Context) (Layout, error) {
	topology, err := topologyOf(d.conn.Query(ctx, d.sql.text(readTopology)))
	if err != nil {
		return Layout{}, err
	}
	layout := Layout{}
	if d.sql.dialect.name == CockroachDB {
		if layout, err = d.observeDatabase(ctx); err != nil {
			return Layout{}, err
		}
		if err := d.observePlacements(ctx, &layout); err != nil {
			return Layout{}, err
		}
		if layout.Tables, err = d.tables(ctx); err != nil {
			return Layout{}, err
		}
		if layout.UnderWay, err = d.underWay(ctx); err != nil {
			return Layout{}, err
		}
	}
	layout.Dialect, layout.Database, layout.Schema = d.sql.dialect.name, d.database(), d.sql.dialect.schema
	layout.Epoch, layout.Served = topology.Epoch, topology.Regions
	return layout, nil
}

// observeDatabase reads what there is also before there is a table.
func (d *shaper) observeDatabase(ctx context.Context) (Layout, error) {
	layout := Layout{Dialect: d.sql.dialect.name, Database: d.database()}
	var err error
	rows, _ := d.conn.Query(ctx, d.sql.text(readClusterRegions)) // CollectRows returns the error
	if layout.Cluster, err = pgx.CollectRows(rows, pgx.RowTo[string]); err != nil {
		return layout, fmt.Errorf("read the cluster's regions: %w", err)
	}
	var region string
	var primary bool
	rows, _ = d.conn.Query(ctx, d.sql.text(readDatabaseRegions)) // ForEachRow returns the error
	if _, err := pgx.ForEachRow(rows, []any{&region, &primary}, func() error {
		layout.Regions = append(layout.Regions, region)
		if primary {
			layout.Primary = region
		}
		return nil
	}); err != nil {
		return layout, fmt.Errorf("read the database's regions: %w", err)
	}
	if layout.Primary == "" {
		return layout, nil // no regions, hence no goal
	}
	if err := d.conn.QueryRow(ctx, d.sql.text(readSurvivalGoal)).Scan(&layout.Survive); err != nil {
		return layout, fmt.Errorf("read the survival goal: %w", err)
	}
	return layout, nil
}

func (d *shaper) observePlacements(ctx context.Context, layout *Layout) error {
	in, err := d.placement(ctx)
	if err != nil {
		return err
	}
	if in.number == 0 {
		return ErrNoSchema
	}
	layout.Placement, layout.Placed = in.number, in.homes
	begun, err := d.placements(ctx, readMoves)
	if err != nil {
		return fmt.Errorf("read moves: %w", err)
	}
	for _, move := range begun {
		layout.Moves = append(layout.Moves, Move{Placement: move.number, Homes: move.homes})
	}
	return nil
}

// tables reads by which columns the rows of each table lie.
func (d *shaper) tables(ctx context.Context) ([]Table, error) {
	localities, err := d.pairs(ctx, readLocalities)
	if err != nil {
		return nil, fmt.Errorf("read localities: %w", err)
	}
	columns, err := d.pairs(ctx, readRegionColumns)
	if err != nil {
		return nil, fmt.Errorf("read region columns: %w", err)
	}
	var tables []Table
	for _, t := range slotColumns() {
		table := Table{Name: t.table, Columns: columns[t.table]}
		for _, locality := range localities[t.table] {
			table.By = strings.TrimPrefix(locality, "REGIONAL BY ROW AS ")
		}
		if !slices.Contains(table.Columns, table.By) {
			return nil, fmt.Errorf("the rows of table %s lie by %q, not by a column of ours: run \"likewise migrate\", or see SHOW CREATE TABLE %s", t.table, table.By, t.table)
		}
		tables = append(tables, table)
	}
	return tables, nil
}

// pairs reads rows of (table, text).
func (d *shaper) pairs(ctx context.Context, read statement) (map[string][]string, error) {
	rows, _ := d.conn.Query(ctx, d.sql.text(read)) // ForEachRow returns the error
	found := make(map[string][]string)
	var table string
	var text *string
	_, err := pgx.ForEachRow(rows, []any{&table, &text}, func() error {
		if text != nil {
			found[table] = append(found[table], *text)
		}
		return nil
	})
	return found, err
}

// placementNumber is the placement whose column this is, 0 if it is none's.
func placementNumber(column string) int64 {
	if column == placementColumn(1) {
		return 1
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(column, placementColumn(1)+"_"), 10, 64)
	if err != nil || placementColumn(number) != column {
		return 0
	}
	return number
}
