package preflight

import (
	"context"
	"strings"

	"likewise/storage/sqldb"
)

// showZone asks for the zone configuration of a table.
const showZone = "SHOW ZONE CONFIGURATION FROM TABLE "

// checkSettings checks how CockroachDB distributes each table over regions, how long it keeps old row
// versions, and how many writes one statement may pipeline.
func (c *clusterChecker) checkSettings(ctx context.Context) error {
	if err := c.checkLocalities(ctx); err != nil {
		return err
	}
	for _, t := range []struct{ table, ttl string }{
		{table: "slots", ttl: "600"},
		{table: "counter_shards", ttl: "3600"},
	} {
		if err := c.checkZone(ctx, t.table, "gc.ttlseconds = "+t.ttl); err != nil {
			return err
		}
	}
	c.checkPipelining(ctx)
	return nil
}

// checkLocalities checks each table's LOCALITY, the CockroachDB setting that decides which regions store
// its rows.
func (c *clusterChecker) checkLocalities(ctx context.Context) error {
	text := c.texts["read_localities"]
	return c.query(ctx, text, func(row []string) {
		table, have := row[0], row[1]
		want, known := localityOf(table, c.column)
		if !known {
			return
		}
		f := Finding{Name: "locality of " + table, SQL: sqldb.OneLine(text), Answer: have}
		if have != want {
			f.Problems = []string{"want " + want}
		}
		c.findings = append(c.findings, f)
	})
}

// localityOf returns the CockroachDB LOCALITY that a Likewise table should have: readable in every
// region, or partitioned by the given region column.
func localityOf(table, column string) (locality string, known bool) {
	switch table {
	case "videos", "topology", "placements", "moves", "nodes", "likewise_versions", "erasures", "erasure_key", "likewise_imports":
		return "GLOBAL", true
	case "slots", "reactions", "counter_shards", "changes", "idempotency", "cursors", "audits":
		return "REGIONAL BY ROW AS " + column, true
	}
	return "", false
}

func (c *clusterChecker) checkZone(ctx context.Context, table, want string) error {
	sql := showZone + c.dialect.Schema.Prefix() + table
	var lines []string
	err := c.query(ctx, sql, func(row []string) { lines = append(lines, strings.Join(row, " ")) })
	if err != nil {
		return err
	}
	answer := strings.Join(lines, "\n")
	c.findings = append(c.findings, Finding{Name: "zone of " + table, SQL: sql, Answer: answer, Problems: requirePhrase(answer, want)})
	return nil
}

// checkPipelining reports a problem if CockroachDB's limit on pipelined writes is unreadable, or so low
// that a full batch would wait for replication several times. A node logs the same warning at startup.
func (c *clusterChecker) checkPipelining(ctx context.Context) {
	_, advice := c.dialect.BatchLimit(ctx, c.conn)
	f := Finding{Name: "pipelining", SQL: sqldb.ShowClusterSetting + sqldb.PipelineSetting, Answer: advice}
	if advice != "" {
		f.Problems = []string{"a batch of 512 waits for several quorums, or the setting cannot be read: " + advice}
	}
	c.findings = append(c.findings, f)
}
