package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"
	"time"

	"likewise/cmd/likewise/internal/demo"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/verify"
	"likewise/storage"
)

type verifyCmd struct {
	Videos []storage.VideoID `arg:"" optional:"" help:"Ids of videos."`

	All bool `help:"Every video with a reaction or a count."`
	databaseFlags
	Addr  []string `placeholder:"ADDR" help:"Nodes whose shown counts are compared: host:port, or https://host:port. Default: all nodes of the running demo."`
	CA    string   `name:"ca" placeholder:"FILE" type:"path" help:"PEM certificates of the CA that signed https:// nodes'. Default: those that this machine trusts."`
	Token string   `placeholder:"JWT" help:"A bearer token, where counts are private."`
	JSON  bool     `name:"json" help:"Print one JSON object: how many were checked, differ and were changing, and the videos themselves; with --all, those that differ."`
}

func (*verifyCmd) Help() string {
	return `Compares what each node shows, what the counter shards add up to, and what a recount of the reactions gives. Shown counts are asked for past the nodes' caches. Stored and recounted ones are of one moment. Under traffic a video is looked at again until nothing changed in between; one that changes all the time is reported as changing, and only its stored count is compared.

With --all only differences are listed. Exit status 1 if there is any.

Examples, while a demo runs:
  likewise verify cat
  likewise verify --all`
}

// check implements checker.
func (c *verifyCmd) check() error {
	var errs []error
	if c.All == (len(c.Videos) > 0) {
		errs = append(errs, wrongf("all", "name videos, or give --all for every one, and not both"))
	}
	for _, addr := range c.Addr {
		_, err := baseURL(addr)
		errs = append(errs, err)
	}
	return gather(append(errs, checkCA(c.CA, c.Addr...), c.checkDatabase())...)
}

func (c *verifyCmd) Run(ctx context.Context, std streams) error {
	urls, err := c.nodeURLs()
	if err != nil {
		return err
	}
	transport, err := newTransport(c.CA)
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	store, err := c.open(ctx, true)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	defer store.Close()
	verifier := verify.Verifier{Store: store, Nodes: verify.Nodes{}, Token: c.tokenOrMinted()}
	for name, url := range urls {
		verifier.Nodes[name] = likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, url)
	}
	report, err := c.verify(ctx, verifier, std)
	if err != nil {
		return explainDatabase("database-url", err)
	}
	if err := c.print(std.out, report); err != nil {
		return err
	}
	if n := len(report.Wrong()); n > 0 {
		return &statusError{statusNo, fmt.Errorf("%d of %d videos differ; \"likewise reconcile\" repairs stored counts", n, report.Checked)}
	}
	for _, row := range report.Rows {
		if row.Unavailable != "" {
			return fmt.Errorf("stored counts are right, but some shown counts were not compared: %s", row.Unavailable)
		}
	}
	return nil
}

// nodeURLs returns the URLs of the nodes to compare, by name.
func (c *verifyCmd) nodeURLs() (map[string]string, error) {
	if c.DatabaseURL != "" && len(c.Addr) > 0 {
		urls := map[string]string{}
		for _, addr := range c.Addr {
			urls[addr], _ = baseURL(addr) // check has accepted it
		}
		return urls, nil
	}
	if c.DatabaseURL != "" || len(c.Addr) > 0 { // the other one would be the demo's, and that of another service
		return nil, usage(disagreef([]string{"addr", "database-url"}, "goes together with --database-url (or LIKEWISE_DATABASE_URL): give both, such as --addr 127.0.0.1:8080, or neither for the running demo"))
	}
	state, err := demo.ReadState()
	if err != nil {
		return nil, fmt.Errorf("%w; without a demo, verify needs both --addr and --database-url", err)
	}
	return state.Doors(), nil
}

// tokenOrMinted lets a demo's counts be read even where they are private.
func (c *verifyCmd) tokenOrMinted() string {
	if c.Token != "" || !demoRuns() {
		return c.Token
	}
	token, err := mint("token", auth.Claims{Scopes: []string{auth.ScopeService}}, time.Hour)
	if err != nil {
		return ""
	}
	return token
}

func (c *verifyCmd) verify(ctx context.Context, verifier verify.Verifier, std streams) (verify.Report, error) {
	if !c.All {
		return verifier.Videos(ctx, c.Videos)
	}
	bar := newBar(std, "verifying", -1)
	defer bar.Close() //nolint:errcheck // it only clears the line
	return verifier.All(ctx, func(checked int) { _ = bar.Set(checked) })
}

func (c *verifyCmd) print(w io.Writer, report verify.Report) error {
	rows := report.Rows
	if c.All {
		rows = report.Wrong()
	}
	if c.JSON {
		return printJSON(w, map[string]any{
			"checked": report.Checked, "differ": len(report.Wrong()), "changing": report.Changing(), "videos": rows,
		})
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	if len(rows) > 0 {
		fmt.Fprintln(table, "\tlikes:\tshown\tstored\trecount\tdislikes:\tshown\tstored\trecount\t\t")
	}
	for _, row := range rows {
		if len(row.Shown) == 0 {
			why := "unavailable"
			if row.Deleted {
				why = "deleted"
			}
			fmt.Fprintf(table, "%s, %s\t\t-\t%d\t%d\t\t-\t%d\t%d\t%s\t\n", row.Video, why,
				row.Stored.Likes, row.Recount.Likes, row.Stored.Dislikes, row.Recount.Dislikes, storedVerdict(row))
		}
		for _, shown := range row.Shown {
			fmt.Fprintf(table, "%s in %s\t\t%d\t%d\t%d\t\t%d\t%d\t%d\t%s\t\n", row.Video, shown.Node,
				shown.Likes, row.Stored.Likes, row.Recount.Likes,
				shown.Dislikes, row.Stored.Dislikes, row.Recount.Dislikes, verdict(row, shown))
		}
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("writing the table: %w", err)
	}
	fmt.Fprintf(w, "%s checked, %d differ", counted(report.Checked, "video"), len(report.Wrong()))
	if n := report.Changing(); n > 0 {
		fmt.Fprintf(w, "; %d changed too fast to compare what is shown", n)
	}
	fmt.Fprintln(w)
	return nil
}

func storedVerdict(row verify.Row) string {
	if row.Stored == row.Recount {
		return "equal"
	}
	return "DIFFERS"
}

func verdict(row verify.Row, shown verify.Shown) string {
	switch {
	case shown.Tally == row.Recount && row.Stored == row.Recount:
		return "equal"
	case row.Changing && row.Stored == row.Recount:
		return "changing"
	default:
		return "DIFFERS"
	}
}
