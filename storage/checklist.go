package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/ddl"
)

// Finding is what a cluster of CockroachDB says of one statement, or of one of
// its own settings.
type Finding struct {
	Name   string `json:"name"`
	Region string `json:"region,omitempty"`
	// SQL is what was asked, with values in place of parameters.
	SQL string `json:"sql"`
	// Answer is the plan, or the setting.
	Answer string `json:"answer"`
	// Problems are what the answer must not hold and does, or must and does not.
	Problems []string `json:"problems,omitempty"`
}

// ErrNotCockroach means that the first-day checklist was asked for on another
// database, where it says nothing.
var ErrNotCockroach = errors.New("the checklist is for CockroachDB, and this is PostgreSQL")

const (
	checklistTimeout = 30 * time.Second // for one question, on the slowest of days
	ladderSample     = 10 * time.Second // how old the rung is that is tried

	planWithValues = "SET plan_cache_mode = " + customPlans // as the pools plan
	showGateway    = "SELECT gateway_region()"
)

// checklist asks one cluster, through one gateway.
type checklist struct {
	conn    *pgx.Conn
	dialect *dialect
	gateway string
	// column computes the region of a row, and homes says which it is.
	column string
	homes  [Slots]string
	found  []Finding
}

// Checklist asks a cluster of CockroachDB, through the gateway that url names,
// for the plan of every statement of the request path, and for the settings
// that Likewise relies on. It also writes a batch as a node does, and rolls it
// back: for that moment it holds one slot. The schema must be older than what
// follower reads read, which is some five seconds.
func Checklist(ctx context.Context, url string, schema ddl.SchemaName) ([]Finding, error) {
	if err := schema.Validate(); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	cfg, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	connecting := target{cfg.ConnConfig}
	cfg.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol // EXPLAIN is not prepared everywhere
	conn, err := pgx.ConnectConfig(ctx, cfg.ConnConfig)
	if err != nil {
		return nil, connecting.explain(ctx, err)
	}
	defer hangUp(ctx, conn)
	c := checklist{conn: conn}
	if c.dialect, err = detect(ctx, conn); err != nil {
		return nil, connecting.explain(ctx, err)
	}
	if c.dialect.name != CockroachDB {
		return nil, ErrNotCockroach
	}
	c.dialect = c.dialect.in(schema)
	if err := c.lookAround(ctx); err != nil {
		return nil, err
	}
	return c.found, c.run(ctx)
}

// lookAround learns where the gateway is, and where rows lie.
func (c *checklist) lookAround(ctx context.Context) error {
	if err := c.ask(ctx, planWithValues, nil); err != nil {
		return err
	}
	if err := c.ask(ctx, showGateway, func(row []string) { c.gateway = row[0] }); err != nil {
		return err
	}
	text, err := scope{dialect: c.dialect}.render(sqlFiles, "sql/read_placement.cockroach.sql")
	if err != nil {
		return err
	}
	var number int64
	var read slotRegions
	var wrong error
	err = c.ask(ctx, text, func(row []string) {
		var slot int64
		_, err := fmt.Sscan(row[0]+" "+row[1], &number, &slot)
		if err == nil {
			err = read.put(slot, row[2])
		}
		wrong = cmp.Or(wrong, err)
	})
	if err = cmp.Or(err, wrong); isUndefinedTable(err) || err == nil && read.complete() != nil {
		return ErrNoSchema
	}
	c.homes, c.column = read.regions, placementColumn(number)
	return err
}

// run asks all questions.
func (c *checklist) run(ctx context.Context) error {
	if err := c.settings(ctx); err != nil {
		return err
	}
	rung := literal(time.Now().Add(-ladderSample).UTC().Truncate(time.Second).Format("2006-01-02 15:04:05-07:00"))
	texts, err := variety{dialect: c.dialect, regions: regionsOf(&c.homes), column: c.column, rung: rung}.texts()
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
	return errors.Join(c.videosUnderLock(ctx), c.rehearse(ctx))
}

// explainable are statements that read or write rows.
func explainable(t Text) bool {
	return len(t.Whole) > 0 || len(t.Indexes) > 0 && t.Indexes[0] != "none"
}

// explain asks for one plan, and judges it. Reads of the past are run, too: who
// answered them does not stand in a plan.
func (c *checklist) explain(ctx context.Context, text Text) error {
	home := text.Region
	if home == "" {
		home = c.homes[0]
	}
	sql := withValues(text.SQL, slices.Index(c.homes[:], home))
	how := "EXPLAIN "
	if text.Kind == KindFollower {
		how = "EXPLAIN ANALYZE "
	}
	plan, err := c.plan(ctx, how+sql)
	if err != nil {
		return err
	}
	c.found = append(c.found, Finding{
		Name: text.Name, Region: text.Region, SQL: how + sql, Answer: plan,
		Problems: judge(text, plan, home, c.gateway),
	})
	return nil
}

// plan returns what the database says of a statement, or why it says nothing.
func (c *checklist) plan(ctx context.Context, sql string) (string, error) {
	var lines []string
	err := c.ask(ctx, sql, func(row []string) { lines = append(lines, row[0]) })
	if refused := causeText(err); refused != "" && ctx.Err() == nil && !c.conn.IsClosed() {
		return refusal + refused, nil
	}
	return strings.Join(lines, "\n"), err
}

// refusal begins the answer to a statement that was not planned.
const refusal = "refused: "

// videosUnderLock reads the states of videos as a write does, holding a head:
// the local replica must answer nevertheless.
func (c *checklist) videosUnderLock(ctx context.Context) error {
	texts, err := scope{dialect: c.dialect, column: c.column, region: c.homes[0]}.statements()
	if err != nil {
		return err
	}
	if err := c.ask(ctx, c.dialect.begin, nil); err != nil {
		return err
	}
	defer func() { _ = c.ask(context.WithoutCancel(ctx), rollbackSQL, nil) }()
	if err := c.ask(ctx, withValues(oneLine(texts[lockHeads]), 0), nil); err != nil {
		return err
	}
	sql := "EXPLAIN ANALYZE " + withValues(oneLine(texts[readVideos]), 0)
	plan, err := c.plan(ctx, sql)
	if err != nil {
		return err
	}
	c.found = append(c.found, Finding{
		Name: string(readVideos) + " under a lock", SQL: sql, Answer: plan,
		Problems: append(refusedPlan(plan), judgeRan(plan, c.gateway)...),
	})
	return nil
}

// ask runs a statement and hands on its rows as text. NULL is "".
func (c *checklist) ask(ctx context.Context, sql string, take func(row []string), args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, checklistTimeout)
	defer cancel()
	rows, err := c.conn.Query(ctx, sql, args...)
	if err != nil {
		return fmt.Errorf("ask %q: %w", oneLine(sql), err)
	}
	defer rows.Close()
	for rows.Next() {
		row := make([]string, len(rows.RawValues()))
		for i, raw := range rows.RawValues() {
			row[i] = string(raw)
		}
		if take != nil {
			take(row)
		}
	}
	if err := rows.Err(); err != nil {
		return fmt.Errorf("ask %q: %w", oneLine(sql), err)
	}
	return nil
}
