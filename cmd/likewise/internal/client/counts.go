package client

import (
	"context"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
)

// maxVideos is the API's limit for one call of BatchGetCounts.
const maxVideos = 100

// Counts is the command "counts".
type Counts struct {
	Videos []string `arg:"" name:"video" help:"The ids of 1 to 100 videos."`

	MaxStaleness *time.Duration `placeholder:"DURATION" help:"Fail if the node has no counts younger than this, such as 500ms."`
	JSON         bool           `name:"json" help:"Print JSON."`
	cli.NodeFlags
}

// Help implements kong.HelpProvider.
func (*Counts) Help() string {
	return `The counts include every write that was acknowledged before their "as of" time. The node reads counts from the
primary database, or from a follower, which lags a little behind the primary.

Example:
  likewise counts cat dog`
}

// Validate checks the arguments and flags. kong calls it.
func (c *Counts) Validate() error {
	switch {
	case len(c.Videos) > maxVideos:
		return fmt.Errorf("<video>: want 1 to %d, have %d", maxVideos, len(c.Videos))
	case c.MaxStaleness != nil && *c.MaxStaleness <= 0:
		return cli.FlagErrorf("max-staleness", "want more than 0, have %s", *c.MaxStaleness)
	default:
		return nil
	}
}

// Run prints the counts of each video.
func (c *Counts) Run(ctx context.Context, std cli.Streams) error {
	var scopes []string
	if c.JWTSecret != "" { // private counts and hidden dislikes need a token
		scopes = []string{auth.ScopeService}
	}

	node, err := c.Connect(cli.PublicPort, "", scopes...)
	if err != nil {
		return err
	}
	defer node.Close()

	if len(c.Videos) == 1 {
		return c.printOne(ctx, node, std.Out)
	}
	return c.printBatch(ctx, node, std.Out)
}

func (c *Counts) printOne(ctx context.Context, node *cli.Node, out io.Writer) error {
	req := &likewisev1.GetCountsRequest{VideoId: c.Videos[0], MaxStaleness: c.maxStaleness()}
	reply, err := cli.Call(ctx, node, reactionService(node).GetCounts, req)
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(out, reply)
	}
	return printLine(out, req.GetVideoId(), describeCounts(reply.GetCounts()))
}

func (c *Counts) printBatch(ctx context.Context, node *cli.Node, out io.Writer) error {
	req := &likewisev1.BatchGetCountsRequest{VideoIds: c.Videos, MaxStaleness: c.maxStaleness()}
	reply, err := cli.Call(ctx, node, reactionService(node).BatchGetCounts, req)
	if err != nil {
		return err
	}

	if c.JSON {
		err = cli.PrintJSON(out, reply)
	} else {
		err = printOutcomes(out, reply)
	}
	if err != nil {
		return err
	}

	return batchError(reply)
}

func (c *Counts) maxStaleness() *durationpb.Duration {
	if c.MaxStaleness == nil {
		return nil
	}
	return durationpb.New(*c.MaxStaleness)
}

func printOutcomes(out io.Writer, reply *likewisev1.BatchGetCountsResponse) error {
	for _, outcome := range reply.GetOutcomes() {
		text := outcome.GetError().GetCode() + ": " + outcome.GetError().GetMessage()
		if counts := outcome.GetCounts(); counts != nil {
			text = describeCounts(counts)
		}

		if err := printLine(out, outcome.GetVideoId(), text); err != nil {
			return err
		}
	}

	return nil
}

// batchError returns an error if any video has no counts. The error has the highest exit status of these videos.
func batchError(reply *likewisev1.BatchGetCountsResponse) error {
	failed := 0
	status := cli.StatusOK
	for _, outcome := range reply.GetOutcomes() {
		if failure := outcome.GetError(); failure != nil {
			code := connect.CodeUnknown
			_ = code.UnmarshalText([]byte(failure.GetCode())) // an unknown name leaves the code unchanged
			failed++
			status = max(status, cli.StatusOfCode(code))
		}
	}

	if failed == 0 {
		return nil
	}
	return cli.WithStatus(status, fmt.Errorf("could not read the counts of %d of %d videos", failed, len(reply.GetOutcomes())))
}

// describeCounts returns the counts, their age and their source. The age is approximate, because this machine's clock
// may differ from the database's clock.
func describeCounts(counts *likewisev1.Counts) string {
	asOf := counts.GetAsOf().AsTime()
	source := "primary"
	if counts.GetSource() == likewisev1.CountSource_FOLLOWER {
		source = "follower"
	}

	numbers := cli.Plural(counts.GetLikes(), "like")
	if counts.Dislikes == nil {
		numbers += ", dislikes hidden"
	} else {
		numbers += ", " + cli.Plural(counts.GetDislikes(), "dislike")
	}
	if counts.GetDisabled() {
		numbers += ", disabled"
	}

	return fmt.Sprintf("%s, as of %s (%.1fs ago), from the %s", numbers,
		asOf.Local().Format("15:04:05.000"), max(0, time.Since(asOf)).Seconds(), source)
}
