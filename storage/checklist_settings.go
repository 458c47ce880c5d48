package storage

import (
	"context"
	"strings"
)

// showZone asks for the zone configuration of a table.
const showZone = "SHOW ZONE CONFIGURATION FROM TABLE "

// settings asks for what Likewise relies on beside plans: where tables lie, for
// how long the past can be read, and how many writes one statement may pipeline.
func (c *checklist) settings(ctx context.Context) error {
	if err := c.localities(ctx); err != nil {
		return err
	}
	for _, t := range []struct{ table, keep string }{
		{table: "slots", keep: "600"},
		{table: "counter_shards", keep: "3600"},
	} {
		if err := c.zone(ctx, t.table, "gc.ttlseconds = "+t.keep); err != nil {
			return err
		}
	}
	c.pipelining(ctx)
	return nil
}

// localities compares each table's with that of the schema.
func (c *checklist) localities(ctx context.Context) error {
	text, err := scope{dialect: c.dialect}.render(sqlFiles, "sql/read_localities.cockroach.sql")
	if err != nil {
		return err
	}
	return c.ask(ctx, text, func(row []string) {
		table, is := row[0], row[1]
		want, known := localityOf(table, c.column)
		if !known {
			return
		}
		f := Finding{Name: "locality of " + table, SQL: oneLine(text), Answer: is}
		if is != want {
			f.Problems = []string{"want " + want}
		}
		c.found = append(c.found, f)
	})
}

// localityOf says where the rows of a table of the schema lie.
func localityOf(table, column string) (locality string, known bool) {
	switch table {
	case "videos", "topology", "placements", "moves", "nodes", "likewise_versions", "erasures", "erasure_key", "likewise_imports":
		return "GLOBAL", true
	case "slots", "reactions", "counter_shards", "changes", "idempotency", "cursors", "audits":
		return "REGIONAL BY ROW AS " + column, true
	}
	return "", false
}

func (c *checklist) zone(ctx context.Context, table, want string) error {
	sql := showZone + c.dialect.schema.Prefix() + table
	var said []string
	err := c.ask(ctx, sql, func(row []string) { said = append(said, strings.Join(row, " ")) })
	if err != nil {
		return err
	}
	answer := strings.Join(said, "\n")
	c.found = append(c.found, Finding{Name: "zone of " + table, SQL: sql, Answer: answer, Problems: lacks(answer, want)})
	return nil
}

// pipelining warns as a node does at its start.
func (c *checklist) pipelining(ctx context.Context) {
	_, advice := c.dialect.batchLimit(ctx, c.conn)
	f := Finding{Name: "pipelining", SQL: showClusterSetting + pipelineSetting, Answer: advice}
	if advice != "" {
		f.Problems = []string{"a batch of 512 waits for several quorums, or the setting cannot be read: " + advice}
	}
	c.found = append(c.found, f)
}
