package client

import (
	"context"
	"errors"
	"fmt"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
)

// Top is the command "top".
type Top struct {
	Prefix   string `placeholder:"TEXT" help:"List only videos whose ids begin with this text."`
	Limit    int32  `default:"10" placeholder:"N" help:"List at most this many videos, up to 100."`
	Disliked bool   `help:"List the most disliked videos instead."`
	Fresh    bool   `help:"Bypass the node's cache, which can be a minute old on a large site."`
	adminFlags
}

// Help implements kong.HelpProvider.
func (*Top) Help() string {
	return `Deleted videos are not listed. A --token needs the scope likewise:admin.

Example:
  likewise top --prefix /blog/`
}

// Run prints the list.
func (c *Top) Run(ctx context.Context, std cli.Streams) error {
	node, err := c.dial()
	if err != nil {
		return err
	}
	defer node.Close()

	req := &likewisev1.ListTopVideosRequest{Prefix: c.Prefix, Limit: c.Limit, Fresh: c.Fresh}
	reply, err := cli.Call(ctx, node, adminService(node).ListTopVideos, req)
	switch {
	case err != nil:
		return err
	case reply.GetWarning() != "":
		return errors.New(reply.GetWarning())
	case c.JSON:
		return cli.PrintJSON(std.Out, reply)
	}

	videos := reply.GetMostLiked()
	if c.Disliked {
		videos = reply.GetMostDisliked()
	}

	const row = "%10v %10v  %s\n"
	fmt.Fprintf(std.Out, row, "likes", "dislikes", "video")
	for _, video := range videos {
		fmt.Fprintf(std.Out, row, video.GetLikes(), video.GetDislikes(), cli.FormatID(video.GetVideoId()))
	}

	_, err = fmt.Fprintln(std.Out, "as of", formatTime(reply.GetAsOf()))
	return err
}
