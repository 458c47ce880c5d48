package preflight

import (
	"cmp"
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

// Finding is the result of checking one statement or setting on a CockroachDB cluster.
type Finding struct {
	Name   string `json:"name"`
	Region string `json:"region,omitempty"`
	// SQL is the statement that was sent, with values in place of parameters.
	SQL string `json:"sql"`
	// Answer is the cluster's response: a query plan, a setting, a duration or a refusal.
	Answer string `json:"answer"`
	// Problems lists how the cluster's response differs from the expected response.
	Problems []string `json:"problems,omitempty"`
}

// ErrNotCockroach means that Check was run on a database other than CockroachDB.
var ErrNotCockroach = errors.New("the cluster checks are for CockroachDB, and this is PostgreSQL")

const (
	preflightTimeout   = 30 * time.Second // per query, generous enough for a slow cluster
	staleReadSampleAge = 10 * time.Second // age of the timestamp used to check stale reads

	planWithValues = "SET plan_cache_mode = " + sqldb.CustomPlans // the mode that the pools use
	showGateway    = "SELECT gateway_region()"
)

// clusterChecker checks a CockroachDB cluster through one gateway, the database node that it connects
// to.
type clusterChecker struct {
	conn    *pgx.Conn
	dialect *sqldb.Traits
	texts   sqldb.Statements
	gateway string
	// column names the computed column that holds a row's region. homes maps each slot to its region.
	column   string
	homes    storage.SlotRegions
	findings []Finding
}

// Check checks a CockroachDB cluster through the database node at url. It checks the query plan of
// every statement on the request path, and the settings that Likewise relies on. It also writes a batch
// and rolls it back, which briefly locks one slot. The tables must be about five seconds old, because
// follower reads see the database as it was that long ago.
func Check(ctx context.Context, url string, schemaName sqldb.SchemaName) ([]Finding, error) {
	if err := schemaName.Validate(); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	timeouts := sqldb.DefaultTimeouts()
	cfg, err := sqldb.ParseURL(url, timeouts)
	if err != nil {
		return nil, err
	}
	connecting := sqldb.Target{Config: cfg.ConnConfig, Timeouts: timeouts}
	cfg.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol // EXPLAIN is not prepared everywhere
	conn, err := pgx.ConnectConfig(ctx, cfg.ConnConfig)
	if err != nil {
		return nil, connecting.Explain(ctx, err)
	}
	defer sqldb.CloseConn(ctx, conn)
	c := clusterChecker{conn: conn}
	if c.dialect, err = sqldb.Detect(ctx, conn); err != nil {
		return nil, connecting.Explain(ctx, err)
	}
	if c.dialect.Name != sqldb.CockroachDB {
		return nil, ErrNotCockroach
	}
	c.dialect = c.dialect.WithSchema(schemaName)
	if err := c.prepare(ctx); err != nil {
		return nil, err
	}
	err = c.run(ctx)
	return c.findings, err
}

// prepare makes the connection plan queries as the service's pools do. It then reads the connected
// database node's region, and which region stores each slot's rows.
func (c *clusterChecker) prepare(ctx context.Context) error {
	if err := c.query(ctx, planWithValues, nil); err != nil {
		return err
	}
	if err := c.query(ctx, showGateway, func(row []string) { c.gateway = row[0] }); err != nil {
		return err
	}
	var err error
	if c.texts, err = (sqldb.Scope{Dialect: c.dialect}).Statements(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	all, err := sqldb.ScanPlacements(c.conn.Query(ctx, c.texts[sqldb.ReadPlacement]))
	switch {
	case len(all) > 0:
		c.homes, c.column = all[0].Homes, sqldb.PlacementColumn(all[0].Number)
	case err == nil || sqldb.IsUndefinedTable(err):
		return sqldb.ErrNoSchema
	}
	return err
}

// run runs all checks.
func (c *clusterChecker) run(ctx context.Context) error {
	if err := c.checkSettings(ctx); err != nil {
		return err
	}
	staleAt := sqldb.Literal(time.Now().Add(-staleReadSampleAge).UTC().Truncate(time.Second).Format("2006-01-02 15:04:05-07:00"))
	texts, err := statementVariants{dialect: c.dialect, regions: c.homes.Regions(), column: c.column, staleAt: staleAt}.all()
	if err != nil {
		return err
	}
	for _, text := range texts {
		if !explainable(text) {
			continue
		}
		if err := c.explain(ctx, text); err != nil {
			return err
		}
	}
	return errors.Join(c.checkVideosUnderLock(ctx), c.dryRun(ctx))
}

// explainable reports whether a statement reads or writes rows.
func explainable(t Statement) bool {
	return len(t.FullScans) > 0 || len(t.Indexes) > 0 && t.Indexes[0] != "none"
}

// explain fetches and checks one statement's query plan. If the statement is a follower read, explain
// also executes it, because a plan alone does not show which replica answered.
func (c *clusterChecker) explain(ctx context.Context, text Statement) error {
	home := cmp.Or(text.Region, c.homes[0])
	sql := withValues(text.SQL, slices.Index(c.homes[:], home))
	how := "EXPLAIN "
	if text.Kind == kindFollower {
		how = "EXPLAIN ANALYZE "
	}
	plan, err := c.plan(ctx, how+sql)
	if err != nil {
		return err
	}
	c.findings = append(c.findings, Finding{
		Name: text.Name, Region: text.Region, SQL: how + sql, Answer: plan,
		Problems: checkPlan(text, plan, home, c.gateway),
	})
	return nil
}

// plan runs an EXPLAIN and returns its output. If the database rejects the statement, plan returns
// "refused: " and the database's message instead, with a nil error.
func (c *clusterChecker) plan(ctx context.Context, sql string) (string, error) {
	var lines []string
	err := c.query(ctx, sql, func(row []string) { lines = append(lines, row[0]) })
	if refused := sqldb.CauseText(err); refused != "" && ctx.Err() == nil && !c.conn.IsClosed() {
		return refusedPrefix + refused, nil
	}
	return strings.Join(lines, "\n"), err
}

// refusedPrefix marks a result of a cluster check as the database's error message, not a query plan.
const refusedPrefix = "refused: "

// checkVideosUnderLock checks that a replica in the local region serves the videos table even to a
// transaction that holds a row lock. Every write reads that table after locking its slot, so a remote
// read would add a cross-region round trip to every write.
func (c *clusterChecker) checkVideosUnderLock(ctx context.Context) error {
	texts, err := sqldb.Scope{Dialect: c.dialect, Column: c.column, Region: c.homes[0]}.Statements()
	if err != nil {
		return err
	}
	if err := c.query(ctx, c.dialect.Begin, nil); err != nil {
		return err
	}
	defer func() { _ = c.query(context.WithoutCancel(ctx), sqldb.RollbackSQL, nil) }()
	if err := c.query(ctx, withValues(sqldb.OneLine(texts[sqldb.LockHeads]), 0), nil); err != nil {
		return err
	}
	sql := "EXPLAIN ANALYZE " + withValues(sqldb.OneLine(texts[sqldb.ReadVideos]), 0)
	plan, err := c.plan(ctx, sql)
	if err != nil {
		return err
	}
	c.findings = append(c.findings, Finding{
		Name: string(sqldb.ReadVideos) + " under a lock", SQL: sql, Answer: plan,
		Problems: append(refusedPlan(plan), checkRanLocally(plan, c.gateway)...),
	})
	return nil
}

// query runs a statement and passes each row to onRow as text. NULL becomes "".
func (c *clusterChecker) query(ctx context.Context, sql string, onRow func(row []string), args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	rows, _ := c.conn.Query(ctx, sql, args...) // Err returns the error
	defer rows.Close()
	for rows.Next() {
		row := make([]string, len(rows.RawValues()))
		for i, raw := range rows.RawValues() {
			row[i] = string(raw)
		}
		if onRow != nil {
			onRow(row)
		}
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("query %q: %w", sqldb.OneLine(sql), err)
	}
	return nil
}
