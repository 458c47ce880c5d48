package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Layout is a database's current region setup: its regions, and which region serves and stores each
// slot.
type Layout struct {
	Dialect  sqldb.Dialect
	Database string
	Schema   sqldb.SchemaName

	// Served says which region serves each slot. Epoch is the version number of that assignment.
	Epoch  int64
	Served storage.SlotRegions

	// The following fields of Layout are set only on CockroachDB.

	// Cluster lists the regions in which the cluster has nodes.
	Cluster []string
	// Primary is the database's primary region, "" if it was made without regions.
	Primary string
	// Regions lists the database's regions.
	Regions []string
	Survive Survival
	// Placed says which region stores each slot's rows. Placement is the version number of that assignment.
	Placement int64
	Placed    storage.SlotRegions
	// Pending lists, in order, the moves of rows between regions that were started but not finished.
	Pending []sqldb.StoredPlacement
	// Tables lists the REGIONAL BY ROW tables.
	Tables []Table
	// RunningChanges describes the database's unfinished schema changes. If there are any, the regions
	// and tables in this Layout may soon be out of date.
	RunningChanges string
}

// Table is a REGIONAL BY ROW table: a row's slot determines its region.
type Table struct {
	Name string
	// RegionColumn is the column that currently determines a row's region.
	RegionColumn string
	// Columns lists the table's computed region columns. Each move of rows between regions adds one, which
	// stays until a later plan drops it.
	Columns []string
}

// slotColumns lists the REGIONAL BY ROW tables with their slot columns, in the order in which a
// plan changes the tables.
func slotColumns() []struct{ table, slot string } {
	return []struct{ table, slot string }{
		{table: "slots", slot: "slot"},
		{table: "reactions", slot: "slot"},
		{table: "counter_shards", slot: "counter_slot"},
		{table: "changes", slot: "slot"},
		{table: "idempotency", slot: "slot"},
		{table: "cursors", slot: "slot"},
		{table: "audits", slot: "counter_slot"},
		{table: "likewise_cleared_reactions", slot: "slot"},
	}
}

// Layout returns the region setup that a new database has right after it is created from s.
func (s Spec) Layout(dialect sqldb.Dialect, database string) Layout {
	layout := Layout{Dialect: dialect, Database: database, Schema: s.Name, Epoch: 1, Served: s.Homes}
	if dialect != sqldb.CockroachDB {
		return layout
	}

	layout.Regions = s.Homes.Regions()
	layout.Cluster = slices.Clone(layout.Regions)
	layout.Primary = layout.Regions[0]
	layout.Survive = s.survival()
	layout.Placement = 1
	layout.Placed = s.Homes

	column := sqldb.PlacementColumn(1)
	for _, t := range slotColumns() {
		layout.Tables = append(layout.Tables, Table{Name: t.table, RegionColumn: column, Columns: []string{column}})
	}
	return layout
}

// layoutTimeout limits a read of the database's regions, tables and jobs. It is generous, because SHOW
// TABLES also fetches statistics.
const layoutTimeout = 20 * time.Second

// Layout reads the database's current region setup. It returns sqldb.ErrNoSchema if the database was not
// migrated, and a sqldb.ConnectError if it cannot access the database.
func (m Manager) Layout(ctx context.Context) (Layout, error) {
	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return Layout{}, err
	}
	defer d.close(ctx)

	ctx, cancel := context.WithTimeoutCause(ctx, layoutTimeout, sqldb.ErrNoAnswer)
	defer cancel()

	layout, err := d.readLayout(ctx)
	switch {
	case errors.Is(err, sqldb.ErrNoSchema) || sqldb.IsUndefinedTable(err):
		return Layout{}, sqldb.ErrNoSchema
	case err != nil:
		return Layout{}, fmt.Errorf("observe the database: %w", m.AsConnectError(ctx, err))
	default:
		return layout, nil
	}
}

func (d *schemaDB) readLayout(ctx context.Context) (Layout, error) {
	topology, err := scanTopology(d.conn.Query(ctx, d.sql.Text(sqldb.ReadTopology)))
	if err != nil {
		return Layout{}, err
	}

	layout := Layout{}
	if d.sql.Traits.Name == sqldb.CockroachDB {
		layout, err = d.readRegions(ctx)
		if err != nil {
			return Layout{}, err
		}

		if err := d.readPlacements(ctx, &layout); err != nil {
			return Layout{}, err
		}

		layout.Tables, err = d.tables(ctx)
		if err != nil {
			return Layout{}, err
		}

		layout.RunningChanges, err = d.runningChanges(ctx)
		if err != nil {
			return Layout{}, err
		}
	}

	layout.Dialect = d.sql.Traits.Name
	layout.Database = d.database()
	layout.Schema = d.sql.Traits.Schema
	layout.Epoch = topology.Epoch
	layout.Served = topology.Regions
	return layout, nil
}

// readRegions reads the regions and the survival goal. It works before any table exists.
func (d *schemaDB) readRegions(ctx context.Context) (Layout, error) {
	layout := Layout{Dialect: d.sql.Traits.Name, Database: d.database()}

	var err error
	rows, _ := d.conn.Query(ctx, d.sql.Text("read_cluster_regions")) // CollectRows returns the error
	layout.Cluster, err = pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return layout, fmt.Errorf("read the cluster's regions: %w", err)
	}

	var region string
	var primary bool
	rows, _ = d.conn.Query(ctx, d.sql.Text("read_database_regions")) // ForEachRow returns the error
	_, err = pgx.ForEachRow(rows, []any{&region, &primary}, func() error {
		layout.Regions = append(layout.Regions, region)
		if primary {
			layout.Primary = region
		}
		return nil
	})
	if err != nil {
		return layout, fmt.Errorf("read the database's regions: %w", err)
	}

	if layout.Primary == "" {
		return layout, nil // a database without regions has no survival goal
	}
	if err := d.conn.QueryRow(ctx, d.sql.Text("read_survival_goal")).Scan(&layout.Survive); err != nil {
		return layout, fmt.Errorf("read the survival goal: %w", err)
	}
	return layout, nil
}

func (d *schemaDB) readPlacements(ctx context.Context, layout *Layout) error {
	current, err := d.placement(ctx)
	if err != nil {
		return err
	}
	if current.Number == 0 {
		return sqldb.ErrNoSchema
	}

	layout.Placement = current.Number
	layout.Placed = current.Homes

	layout.Pending, err = sqldb.ScanPlacements(d.conn.Query(ctx, d.sql.Text("read_moves"), current.Number))
	if err != nil {
		return fmt.Errorf("read moves: %w", err)
	}
	return nil
}

// tables reads the region columns of each REGIONAL BY ROW table.
func (d *schemaDB) tables(ctx context.Context) ([]Table, error) {
	localities, err := d.valuesByTable(ctx, "read_localities")
	if err != nil {
		return nil, fmt.Errorf("read localities: %w", err)
	}

	columns, err := d.valuesByTable(ctx, "read_region_columns")
	if err != nil {
		return nil, fmt.Errorf("read region columns: %w", err)
	}

	var tables []Table
	for _, t := range slotColumns() {
		table := Table{Name: t.table, Columns: columns[t.table]}
		for _, locality := range localities[t.table] {
			table.RegionColumn = strings.TrimPrefix(locality, "REGIONAL BY ROW AS ")
		}
		if !slices.Contains(table.Columns, table.RegionColumn) {
			return nil, fmt.Errorf("table %s is partitioned by %q, not by a Likewise region column: "+
				`run "likewise migrate", or see SHOW CREATE TABLE %s`, t.table, table.RegionColumn, t.table)
		}
		tables = append(tables, table)
	}

	return tables, nil
}

// valuesByTable reads rows of (table, text) and groups the texts by table.
func (d *schemaDB) valuesByTable(ctx context.Context, read sqldb.Statement) (map[string][]string, error) {
	rows, _ := d.conn.Query(ctx, d.sql.Text(read)) // ForEachRow returns the error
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

// placementNumber parses a region column's name, and returns which version of the slot-to-region
// assignment the column computes. It returns 0 for any other column.
func placementNumber(column string) int64 {
	if column == sqldb.PlacementColumn(1) {
		return 1
	}

	number, err := strconv.ParseInt(strings.TrimPrefix(column, sqldb.PlacementColumn(1)+"_"), 10, 64)
	if err != nil || sqldb.PlacementColumn(number) != column {
		return 0
	}
	return number
}
