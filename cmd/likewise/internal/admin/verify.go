package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// maxNamedVideos is the most videos that the suggested reconcile command names. For more videos it has --all.
const maxNamedVideos = 20

// Verify is the command "verify".
type Verify struct {
	Videos []storage.VideoID `arg:"" optional:"" help:"Check these videos."`

	All bool `help:"Check every video, and list only the wrong ones."`
	cli.DatabaseFlags
	Addr  []string `env:"LIKEWISE_ADDR" placeholder:"ADDR" help:"Also check the counts that these nodes return: host:port or https://host:port."`
	CA    string   `name:"ca" env:"LIKEWISE_CA" placeholder:"FILE" help:"Trust these PEM certificates for https:// nodes, instead of the machine's."`
	Token string   `env:"LIKEWISE_TOKEN" placeholder:"JWT" help:"Send this bearer token to nodes that have private counts or hide dislikes."`
	JSON  bool     `name:"json" help:"Print JSON."`
	cli.SigningFlags
}

// Help implements kong.HelpProvider.
func (*Verify) Help() string {
	return `Recount the reactions in the database, and compare the stored counts with the recount. The command needs only
the database. With --addr or --data, it also checks the counts that these nodes show. On the demo's database, it checks the demo's
nodes. Exit status 1 means that a count differs; "likewise reconcile" repairs it.

Example:
  likewise verify --all`
}

// Validate checks that the flags fit together.
func (c *Verify) Validate() error {
	if c.All == (len(c.Videos) > 0) {
		return errors.New("give either ids of videos or --all")
	}
	if len(c.Addr) > 0 && c.DatabaseURL == "" && c.Data == "" { // the demo's database would not be the database of these nodes
		return cli.FlagErrorf("addr", "needs --database-url (or LIKEWISE_DATABASE_URL), to recount the reactions")
	}
	if c.CA != "" && !slices.ContainsFunc(c.Addr, func(addr string) bool { return strings.HasPrefix(addr, "https://") }) {
		return cli.FlagErrorf("ca", "needs --addr https://host:port")
	}

	return checkVideoIDs(c.Videos...)
}

// Run compares the counts and prints the result.
func (c *Verify) Run(ctx context.Context, std cli.Streams) error {
	addrs, scopes := c.selectNodes()
	verifier := verify.Verifier{Nodes: verify.Nodes{}}
	for name, addr := range addrs {
		node, err := cli.NodeFlags{Addr: addr, CA: c.CA, Token: c.Token, SigningFlags: c.SigningFlags}.Connect(cli.PublicPort, "", scopes...)
		if err != nil {
			return err
		}
		defer node.Close()

		verifier.Nodes[name] = countsClient{likewisev1connect.NewReactionServiceClient(node, node.URL), node}
	}

	store, err := c.Open(ctx, sqlstore.Config{ReadOnly: true})
	if err != nil {
		return err
	}
	defer store.Close()
	verifier.Store = store

	nodes := slices.AppendSeq([]string{}, maps.Keys(addrs))
	slices.Sort(nodes)
	if !c.JSON {
		fmt.Fprintln(std.Out, describeSources(nodes))
	}

	report, err := c.compare(ctx, std, verifier)
	if err != nil && ctx.Err() == nil {
		return explain(ctx, err)
	}

	return cmp.Or(c.print(std.Out, nodes, report), explain(ctx, err), verdict(report))
}

// selectNodes returns the addresses of the nodes to ask, by name. For the demo and --data, whose counts may be private, it
// also returns the scopes of the token to sign.
func (c *Verify) selectNodes() (addrs map[string]string, scopes []string) {
	addrs = map[string]string{}
	if len(c.Addr) > 0 || (c.DatabaseURL != "" && c.Data == "") {
		for _, addr := range c.Addr {
			addrs[addr] = addr
		}
		return addrs, nil
	}

	state, _ := cli.Running(c.Data) // empty if no node is running
	for _, region := range state.Regions {
		for i, addr := range region.Addrs {
			addrs[fmt.Sprintf("%s-%d", region.Name, i+1)] = addr
		}
	}

	if c.Data == "" {
		c.SigningFlags = cli.SigningFlags{} // the demo accepts only the development secret
	} else if c.JWTSecret == "" {
		return addrs, nil // the node has only a key set
	}
	return addrs, []string{auth.ScopeService}
}

// countsClient adds advice to the errors of one node.
type countsClient struct {
	likewisev1connect.ReactionServiceClient
	node *cli.Node
}

// BatchGetCounts is the only method that a [verify.Verifier] calls.
func (c countsClient) BatchGetCounts(
	ctx context.Context, req *likewisev1.BatchGetCountsRequest,
) (*likewisev1.BatchGetCountsResponse, error) {
	return cli.Call(ctx, c.node, c.ReactionServiceClient.BatchGetCounts, req)
}

func describeSources(nodes []string) string {
	if len(nodes) == 0 {
		return "checking the database only; add --addr to check a node too"
	}
	return fmt.Sprintf("checking the database and %s: %s", cli.Plural(len(nodes), "node"), strings.Join(nodes, ", "))
}

// compare verifies the selected videos. After an error, the report holds only videos whose check had finished.
func (c *Verify) compare(ctx context.Context, std cli.Streams, verifier verify.Verifier) (verify.Report, error) {
	bar := cli.NewProgress(std, "checking videos", -1)
	defer bar.Clear()

	if c.All {
		return verifier.All(ctx, func(checked int) { bar.Set(int64(checked)) })
	}

	report, err := verifier.Videos(ctx, c.Videos)
	if err != nil {
		return verify.Report{Rows: []verify.Row{}}, err
	}

	return report, nil
}

func (c *Verify) print(w io.Writer, nodes []string, report verify.Report) error {
	rows := report.Rows
	differ := len(report.Wrong())
	if c.All {
		rows = report.Wrong()
	}

	if c.JSON {
		return cli.PrintJSON(w, map[string]any{
			"nodes":    nodes,
			"checked":  report.Checked,
			"differ":   differ,
			"changing": report.Changing(),
			"videos":   rows,
		})
	}

	table := newTable(w)
	if len(rows) > 0 {
		fmt.Fprintln(table, "video\tsource\tlikes\tdislikes\tresult")
	}
	for _, row := range rows {
		printRow(table, row)
	}

	fmt.Fprintf(table, "%s checked, %d differ\n", cli.Plural(report.Checked, "video"), differ)
	if n := report.Changing(); n > 0 && len(nodes) > 0 {
		fmt.Fprintf(table, "%s changed too fast to check the nodes' counts\n", cli.Plural(n, "video"))
	}
	if report.DislikesHidden {
		fmt.Fprintf(table, "a node hides dislikes; to check them too, give a --token with the scope %s\n", auth.ScopeService)
	}

	return table.Flush()
}

// printRow prints one line for each source of a video's counts.
func printRow(table io.Writer, row verify.Row) {
	line := func(source string, likes int64, dislikes any, result string) {
		fmt.Fprintf(table, "%s\t%s\t%d\t%v\t%s\n", cli.FormatID(row.Video), source, likes, dislikes, result)
	}

	result := map[bool]string{true: "equal", false: "DIFFERS"}
	line("recount", row.Recount.Likes, row.Recount.Dislikes, "")
	line("stored", row.Stored.Likes, row.Stored.Dislikes, result[row.Stored == row.Recount])

	for _, shown := range row.Shown {
		dislikes := any("hidden")
		outcome := result[shown.Drift(row.Recount) == 0]
		if shown.Dislikes != nil {
			dislikes = *shown.Dislikes
		}
		if row.Changing {
			outcome = "changing"
		}

		line("node "+shown.Node, shown.Likes, dislikes, outcome)
	}

	if row.Deleted {
		fmt.Fprintf(table, "%s\tnodes\t-\t-\tdeleted\n", cli.FormatID(row.Video))
	}
}

// verdict returns nil if all counts were compared and are equal. Otherwise its error tells the operator what to do.
func verdict(report verify.Report) error {
	var storedWrong []string
	var unavailable string
	for _, row := range report.Rows {
		if row.Stored != row.Recount {
			storedWrong = append(storedWrong, string(row.Video))
		}
		unavailable = cmp.Or(unavailable, row.Unavailable)
	}

	switch {
	case len(storedWrong) > 0:
		return cli.WithStatus(cli.StatusRefused, fmt.Errorf("the stored counts of %s are wrong; to repair them, run on the same database: %s",
			cli.Plural(len(storedWrong), "video"), repairCommand(storedWrong)))
	case len(report.Wrong()) > 0:
		return cli.WithStatus(cli.StatusRefused, errors.New("the stored counts are right, but a node returns other counts: "+
			"check that the node uses this database, and restart the node to empty its cache"))
	case unavailable != "":
		return fmt.Errorf("the stored counts are right, but a node returned no counts: %s", unavailable)
	default:
		return nil
	}
}

// repairCommand returns the shell command that repairs the videos.
func repairCommand(videos []string) string {
	if len(videos) > maxNamedVideos {
		return "likewise reconcile --all"
	}

	words := []string{"likewise", "reconcile"}
	if slices.ContainsFunc(videos, func(video string) bool { return strings.HasPrefix(video, "-") }) {
		words = append(words, "--")
	}
	for _, video := range videos {
		words = append(words, shellQuote(video))
	}

	return strings.Join(words, " ")
}
