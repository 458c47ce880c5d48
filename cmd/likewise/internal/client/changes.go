package client

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/relay"
	likewisev1 "likewise/proto/likewise/v1"
)

// Changes is the command "changes".
type Changes struct {
	From   string `default:"oldest" placeholder:"START" help:"Start at now, oldest, an age such as 1h, an RFC 3339 time, or an export's cursor. An age or a time may add a few earlier changes."`
	Follow bool   `help:"Wait for new changes, and retry while the node is unreachable."`
	relay.StreamFlags
}

// Help implements kong.HelpProvider.
func (*Changes) Help() string {
	return `The changes of one video and user are in order. Use "likewise relay" to continue after a restart.

Example:
  likewise changes --from 1h --follow`
}

// Run prints the changes as JSON lines.
func (c *Changes) Run(ctx context.Context, std cli.Streams) error {
	reader, node, err := c.NewReader(c.From, cli.NewLogger(std.Err, "console", zap.InfoLevel))
	if err != nil {
		return err
	}
	defer node.Close()

	printed, err := c.printPages(ctx, reader, std)
	if ctx.Err() == nil {
		return node.Explain(err)
	}

	total := "interrupted after " + cli.Plural(printed, "change")
	if !c.Follow {
		return fmt.Errorf("%s: the output is incomplete", total)
	}

	fmt.Fprintln(std.Err, total) // Ctrl-C is the normal end of --follow
	return nil
}

func (c *Changes) printPages(ctx context.Context, reader *relay.Reader, std cli.Streams) (printed int, _ error) {
	next := reader.Read
	if c.Follow {
		next = reader.Next
	}

	progress := cli.NewProgress(std, "reading changes", -1)
	defer progress.Clear()

	for c.Follow || !reader.CaughtUp {
		changes, err := next(ctx)
		if err != nil {
			return printed, err
		}

		progress.Clear()
		if err := printChanges(std.Out, changes); err != nil {
			return printed, err
		}

		printed += len(changes)
		progress.Add(len(changes))
	}

	return printed, nil
}

func printChanges(out io.Writer, changes []*likewisev1.Change) error {
	lines := bufio.NewWriter(out)
	for _, change := range changes {
		line, err := relay.Marshal(change)
		if err != nil {
			return err
		}
		fmt.Fprintf(lines, "%s\n", line)
	}

	return lines.Flush()
}
