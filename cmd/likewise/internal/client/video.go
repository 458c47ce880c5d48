package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
)

// Video is the command "video". Its flags apply to every subcommand.
type Video struct {
	Show    videoShow    `cmd:"" help:"Print a video's state: ACTIVE, DISABLED or DELETED."`
	List    videoList    `cmd:"" help:"List the disabled and the deleted videos."`
	Disable videoDisable `cmd:"" help:"Make a video refuse reactions, and keep showing its counts."`
	Delete  videoDelete  `cmd:"" help:"Make a video refuse reactions, and hide its counts."`
	Enable  videoEnable  `cmd:"" help:"Make a disabled or deleted video accept reactions again."`
	Merge   videoMerge   `cmd:"" help:"Move a video's reactions to another id."`

	adminFlags
}

// Help implements kong.HelpProvider.
func (*Video) Help() string {
	return `A --token needs the scope likewise:admin.

Example:
  likewise video disable cat`
}

type videoID struct {
	ID string `arg:"" name:"video" help:"The video's id."`
}

type (
	videoShow    videoID
	videoList    struct{}
	videoDisable videoID
	videoDelete  videoID
	videoEnable  videoID
	videoMerge   mergeArgs
)

func (*videoShow) Help() string { return "Example:\n  likewise video show cat" }

func (c *videoShow) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	if c.ID == "" {
		return cli.Usagef("<video> is empty")
	}

	videos, err := parent.readStates(ctx, c.ID)
	if err != nil {
		return err
	}

	if parent.JSON && len(videos) == 1 {
		return cli.PrintJSON(std.Out, videos[0])
	}
	return printStates(std.Out, videos)
}

func (*videoList) Help() string { return "Example:\n  likewise video list" }

func (*videoList) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	videos, err := parent.readStates(ctx, "")
	if err != nil {
		return err
	}

	videos = slices.DeleteFunc(videos, func(v *likewisev1.ListedVideo) bool { return v.GetState() == likewisev1.VideoState_ACTIVE })
	if parent.JSON {
		return cli.PrintJSON(std.Out, &likewisev1.ListVideoStatesResponse{Videos: videos})
	}

	if len(videos) == 0 {
		fmt.Fprintln(std.Err, "no video is disabled or deleted")
	}
	return printStates(std.Out, videos)
}

func (*videoDisable) Help() string {
	return `When the command has succeeded, no node in any region accepts a reaction or an undo for the video.

Example:
  likewise video disable cat`
}

func (c *videoDisable) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	return parent.setState(ctx, std.Out, c.ID, likewisev1.VideoState_DISABLED)
}

func (*videoDelete) Help() string {
	return `After 7 days (serve --deleted-retention), the nodes remove the video's reactions. Until then,
"likewise video enable" restores the video with all its reactions.

Example:
  likewise video delete cat`
}

func (c *videoDelete) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	return parent.setState(ctx, std.Out, c.ID, likewisev1.VideoState_DELETED)
}

func (*videoEnable) Help() string { return "Example:\n  likewise video enable cat" }

func (c *videoEnable) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	return parent.setState(ctx, std.Out, c.ID, likewisev1.VideoState_ACTIVE)
}

func (*videoMerge) Help() string {
	return `If a user has reacted to both videos, the reaction to the new video stays. Imported totals add up. A merge cannot be undone.

Example:
  likewise video merge /blog/cat /posts/cat`
}

func (c *videoMerge) Run(ctx context.Context, std cli.Streams, parent *Video) error {
	req := &likewisev1.MergeVideosRequest{OldVideoId: c.Old, NewVideoId: c.New}

	total, err := runSteps(ctx, std, parent.adminFlags, adminClient.MergeVideos, req, func(total *likewisev1.MergeVideosResponse) {
		fmt.Fprintf(std.Out, "%d added to the new video, %d removed from the old video, %d left\n",
			total.GetAdded(), total.GetRemoved(), total.GetLeft())
	})
	return cmp.Or(err, checkLeft(total.GetLeft(),
		"a user has taken back a reaction to the new video, or is still reacting to the old video; disable the old video, and repeat"))
}

func (c *Video) setState(ctx context.Context, out io.Writer, video string, state likewisev1.VideoState) error {
	node, err := c.dial()
	if err != nil {
		return err
	}
	defer node.Close()

	reply, err := cli.Call(ctx, node, adminService(node).SetVideoState, &likewisev1.SetVideoStateRequest{VideoId: video, State: state})
	if err != nil {
		return err
	}

	if c.JSON {
		return cli.PrintJSON(out, reply)
	}
	return printLine(out, video, describeChange(reply.GetPreviousState(), reply.GetState()))
}

// readStates returns the state of one video. If video is empty, it returns every video whose state has ever changed.
func (c *Video) readStates(ctx context.Context, video string) (videos []*likewisev1.ListedVideo, _ error) {
	node, err := c.dial()
	if err != nil {
		return nil, err
	}
	defer node.Close()

	req := &likewisev1.ListVideoStatesRequest{VideoId: video, PageSize: 1000} // the API's largest page
	for {
		page, err := cli.Call(ctx, node, adminService(node).ListVideoStates, req)
		if err != nil {
			return nil, err
		}

		videos = append(videos, page.GetVideos()...)
		req.PageToken = page.GetNextPageToken()
		if req.GetPageToken() == "" {
			return videos, nil
		}
	}
}

func printStates(out io.Writer, videos []*likewisev1.ListedVideo) error {
	for _, video := range videos {
		text := video.GetState().String()
		if changed := video.GetUpdatedAt(); changed != nil {
			text += " since " + formatTime(changed)
		}

		if err := printLine(out, video.GetVideoId(), text); err != nil {
			return err
		}
	}

	return nil
}
