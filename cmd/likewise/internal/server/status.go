package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions/status"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/projection"
	"likewise/storage/sqldb"
)

// Status is the command "likewise status".
type Status struct {
	Addr   string `env:"LIKEWISE_ADDR" placeholder:"ADDR" help:"Ask the node with this --ops-listen address: host:port or https://host:port. Port 8080 stands for 8180. Without it, ask the running demo, or else 127.0.0.1:8180."`
	Region string `placeholder:"REGION" help:"Ask this region of the running demo, instead of its first."`
	CA     string `name:"ca" env:"LIKEWISE_CA" placeholder:"FILE" help:"Trust these PEM certificates for an https:// node, instead of the machine's."`
	JSON   bool   `name:"json" help:"Print JSON."`
	cli.DataFlag
}

// Help implements kong.HelpProvider.
func (*Status) Help() string {
	return `One node asks the database and all other nodes. The command needs no token. Exit status: 0 healthy, 1 problems,
3 the node does not answer.

Example:
  likewise status --addr localhost:8180`
}

func (c *Status) nodeFlags() cli.NodeFlags {
	return cli.NodeFlags{Addr: c.Addr, Region: c.Region, CA: c.CA, DataFlag: c.DataFlag}
}

// Validate checks that the flags fit together.
func (c *Status) Validate() error { return c.nodeFlags().Validate() }

// Run prints the report, and fails if the report names a problem.
func (c *Status) Run(ctx context.Context, std cli.Streams) error {
	node, err := c.nodeFlags().Connect(cli.OpsPort, "")
	if err != nil {
		return err
	}
	defer node.Close()

	report, err := readReport(ctx, node)
	if err != nil {
		return node.Explain(err)
	}

	if c.JSON {
		err = cli.PrintJSON(std.Out, report)
	} else {
		err = printReport(std.Out, report)
	}

	if err == nil && len(report.Problems) > 0 {
		err = cli.WithStatus(cli.StatusRefused, fmt.Errorf("found %s", cli.Plural(len(report.Problems), "problem")))
	}

	return err
}

// readReport gives its errors Connect codes, so that cli.Node.Explain adds advice.
func readReport(ctx context.Context, node *cli.Node) (report status.Report, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, node.URL+status.Path, http.NoBody)
	if err != nil {
		return report, err
	}

	resp, err := node.Do(req)
	if err != nil {
		return report, connect.NewError(connect.CodeUnavailable, err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNotFound {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // the status is enough without the text
		return report, cli.FlagErrorf("addr", "%s returned %s: %q", node.URL, resp.Status, sqldb.OneLine(string(text)))
	}

	if err := json.NewDecoder(resp.Body).Decode(&report); err != nil || report.Reporter == "" {
		return report, connect.NewError(connect.CodeUnimplemented, err)
	}

	return report, nil
}

func printReport(w io.Writer, r status.Report) error {
	for _, problem := range r.Problems {
		fmt.Fprintf(w, "PROBLEM  %s\n         %s\n", problem.What, problem.Advice)
	}
	for _, warning := range r.Database.Warnings {
		fmt.Fprintf(w, "WARNING  %s\n", warning)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "NOTE     %s\n", note)
	}
	if len(r.Problems) == 0 {
		fmt.Fprintln(w, "OK       no problems")
	}

	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(r.Regions) == 1 && len(r.Regions[0].Nodes) == 1 {
		n := r.Regions[0].Nodes[0]
		fmt.Fprintf(table, "\nnode\t%s, %s, version %s\n", n.Name, n.State, n.Version)
	} else {
		printCluster(table, r)
	}

	printDatabase(table, r.Database)
	return table.Flush()
}

func printCluster(table io.Writer, r status.Report) {
	fmt.Fprintln(table, "\nregion\tnode\tstate\tversion\tslots\tfollower lag\tretention lag")
	for _, region := range r.Regions {
		name := fmt.Sprintf("%s (%s)", region.Name, cli.Plural(region.Slots, "slot"))
		if len(region.Nodes) == 0 {
			fmt.Fprintf(table, "%s\t-\t-\t-\t-\t-\t-\n", name)
		}

		for _, n := range region.Nodes {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%d\t%s\n", name, n.Name, n.State, n.Version, n.Slots, lagCells(n.Health))
			name = ""
		}
	}

	fmt.Fprintf(table, "\nreported by\t%s\n", r.Reporter)
}

// lagCells returns the last two cells of a node's row.
func lagCells(h *status.Health) string {
	if h == nil {
		return "-\t-"
	}

	follower := "-"
	if h.FollowerLag != nil {
		follower = status.FormatSeconds(*h.FollowerLag)
	}
	if h.Follower != "" && h.Follower != "up" {
		follower += " (" + h.Follower + ")"
	}

	return follower + "\t" + status.FormatSeconds(h.RetentionLag)
}

func printDatabase(w io.Writer, db status.Database) {
	if db.Error != "" {
		fmt.Fprintf(w, "database\t%s, not readable\n", db.Kind)
		return
	}

	counting := "sync"
	if db.AsyncSlots > 0 {
		counting = "async, projection lag " + status.FormatSeconds(db.ProjectionLag)
		if db.AsyncSlots < storage.Slots {
			counting = "partly " + counting
		}
	}

	erasures := "none pending"
	if db.PendingErasures > 0 {
		erasures = fmt.Sprintf("%d pending, the oldest for %s", db.PendingErasures, status.FormatSeconds(db.ErasureLag))
	}

	fmt.Fprintf(w, "database\t%s, schema version %d\ncounting\t%s\nerasures\t%s\n", db.Kind, db.SchemaVersion, counting, erasures)
}

// describeDatabase reads the lags from the tables and not from the jobs' metrics, because a stopped job updates no metric.
func (n *node) describeDatabase(ctx context.Context) status.Database {
	db := status.Database{Kind: string(n.store.DB.Dialect())}

	var reads errgroup.Group
	reads.Go(func() error {
		version, err := n.store.Schema.Version(ctx)
		db.SchemaVersion = version.Number
		return err
	})
	reads.Go(func() error {
		slots, lag, err := projection.Lag(ctx, n.store.DB)
		db.AsyncSlots = slots
		db.ProjectionLag = lag.Seconds()
		return err
	})
	reads.Go(func() error {
		pending, lag, err := erasure.Pending(ctx, n.store.DB)
		db.PendingErasures = pending
		db.ErasureLag = lag.Seconds()
		return err
	})
	reads.Go(func() (err error) {
		db.Warnings, err = n.store.DB.RightsWarnings(ctx)
		return err
	})

	if err := reads.Wait(); err != nil {
		return status.Database{Kind: db.Kind, Warnings: db.Warnings, Error: sqldb.OneLine(err.Error())}
	}

	return db
}
