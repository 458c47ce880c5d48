// Package client holds the commands that use a node's API. It also holds the command token, which signs tokens for that API.
package client

import (
	"context"
	"fmt"
	"io"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// Set is the command "set".
type Set struct {
	Video    string `arg:"" help:"The video's id."`
	Reaction string `arg:"" enum:"LIKE,DISLIKE,NONE" help:"LIKE, DISLIKE, or NONE to undo the reaction."`

	User   string `placeholder:"USER" help:"React as this user. Required without --token."`
	Key    string `placeholder:"KEY" help:"Send this idempotency key, so that repeating the command has no second effect."`
	Expect *int64 `placeholder:"VERSION" help:"Write only if the reaction has this version. A user who has never reacted has version 0."`
	JSON   bool   `name:"json" help:"Print JSON."`
	cli.NodeFlags
}

// Help implements kong.HelpProvider.
func (*Set) Help() string { return "Example:\n  likewise set cat LIKE --user alice" }

// Validate checks the flags. kong calls it.
func (c *Set) Validate() error {
	if c.Expect != nil && *c.Expect < 0 {
		return cli.FlagErrorf("expect", "want a version, 0 or more, have %d", *c.Expect)
	}
	return nil
}

// Run sets the reaction, and prints the result with the video's counts.
func (c *Set) Run(ctx context.Context, std cli.Streams) error {
	node, err := connectAsUser(c.NodeFlags, c.User)
	if err != nil {
		return err
	}
	defer node.Close()

	reply, err := cli.Call(ctx, node, reactionService(node).SetReaction, &likewisev1.SetReactionRequest{
		VideoId:         c.Video,
		Reaction:        likewisev1.Reaction(likewisev1.Reaction_value[c.Reaction]),
		IdempotencyKey:  c.Key,
		ExpectedVersion: c.Expect,
	})
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(std.Out, reply)
	}

	text := fmt.Sprintf("%s, version %d", describeChange(reply.GetPreviousReaction(), reply.GetReaction()), reply.GetVersion())
	if counts := reply.GetCounts(); counts != nil {
		text += "; " + describeCounts(counts)
	}

	return printLine(std.Out, c.Video, text)
}

// Get is the command "get".
type Get struct {
	Video string `arg:"" help:"The video's id."`

	User string `placeholder:"USER" help:"Read the reaction of this user. Required without --token."`
	JSON bool   `name:"json" help:"Print JSON."`
	cli.NodeFlags
}

// Help implements kong.HelpProvider.
func (*Get) Help() string {
	return `In every region, the result includes the user's last acknowledged write.

Example:
  likewise get cat --user alice`
}

// Run prints the user's reaction.
func (c *Get) Run(ctx context.Context, std cli.Streams) error {
	node, err := connectAsUser(c.NodeFlags, c.User)
	if err != nil {
		return err
	}
	defer node.Close()

	reply, err := cli.Call(ctx, node, reactionService(node).GetReaction, &likewisev1.GetReactionRequest{VideoId: c.Video})
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(std.Out, reply)
	}
	return printLine(std.Out, c.Video, fmt.Sprintf("%s, version %d", reply.GetReaction(), reply.GetVersion()))
}

// connectAsUser requires exactly one of --user and --token. A token names its own user, who may not be --user.
func connectAsUser(flags cli.NodeFlags, user string) (*cli.Node, error) {
	switch {
	case user == "" && flags.Token == "":
		return nil, cli.Usagef("--user is missing: name the user, or give the user's --token")
	case user != "" && flags.Token != "":
		return nil, cli.Usagef("--user and --token (or LIKEWISE_TOKEN) exclude each other, because a token names its user")
	default:
		return flags.Connect(cli.PublicPort, user)
	}
}

func reactionService(node *cli.Node) likewisev1connect.ReactionServiceClient {
	return likewisev1connect.NewReactionServiceClient(node, node.URL)
}

// describeChange returns a text such as "LIKE (was NONE)" or "LIKE already".
func describeChange[State likewisev1.Reaction | likewisev1.VideoState](before, after State) string {
	if before == after {
		return fmt.Sprintf("%v already", after)
	}
	return fmt.Sprintf("%v (was %v)", after, before)
}

// printLine prints one line about a video.
func printLine(out io.Writer, video, text string) error {
	_, err := fmt.Fprintf(out, "%s: %s\n", cli.FormatID(video), text)
	return err
}
