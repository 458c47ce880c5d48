package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
)

// shownItems is the number of videos in a preview, and of networks in a list. --json prints all of them.
const shownItems = 10

// Clear is the command "clear". Its flags apply to every subcommand.
type Clear struct {
	Networks  clearNetworks  `cmd:"" help:"List the networks whose visitors reacted most. This removes nothing."`
	Prefix    clearPrefix    `cmd:"" help:"Remove the reactions of a period whose users' ids have a prefix."`
	Unmatched clearUnmatched `cmd:"" help:"Remove the reactions to all videos that do not match serve --video-ids."`
	List      clearList      `cmd:"" help:"List the clears that can be undone, newest first."`
	Undo      clearUndo      `cmd:"" help:"Restore the reactions that a clear has removed."`

	adminFlags
}

type clearNetworks struct {
	Last time.Duration `default:"24h" help:"Count the reactions of this period, which ends now."`
}

func (*clearNetworks) Help() string {
	return `Print one line for each burst: a network's reactions without a pause of more than 5 minutes.

Example:
  likewise clear networks --last 72h`
}

func (c *clearNetworks) Run(ctx context.Context, std cli.Streams, parent *Clear) error {
	req := &likewisev1.ListNetworksRequest{StartTime: timestamppb.New(time.Now().Add(-c.Last))}

	_, err := runSteps(ctx, std, parent.adminFlags, adminClient.ListNetworks, req, func(total *likewisev1.ListNetworksResponse) {
		fmt.Fprintln(std.Out, `reactions  visitors  arguments for "clear prefix"`)

		for _, network := range largest(total.GetNetworks(), func(n *likewisev1.Network) int64 { return n.GetTotal().GetReactions() }) {
			for _, burst := range network.GetBursts() {
				fmt.Fprintf(std.Out, "%9d %9d  %s\n", burst.GetReactions(), burst.GetVisitors(),
					prefixArguments(network.GetUserPrefix(), burst.GetStartTime(), burst.GetEndTime()))
			}
		}
	})
	return err
}

type clearPrefix struct {
	Prefix string `arg:"" help:"Select the users whose ids begin with this text."`

	From  time.Time `required:"" placeholder:"TIME" help:"Select the reactions from this RFC 3339 time on."`
	Until time.Time `required:"" placeholder:"TIME" help:"Select the reactions before this RFC 3339 time."`
	confirmFlag
}

func (*clearPrefix) Help() string {
	return "Example:\n  likewise clear prefix bot- --from 2026-12-01T14:00:00Z --until 2026-12-01T15:00:00Z"
}

func (c *clearPrefix) Run(ctx context.Context, std cli.Streams, parent *Clear) error {
	selection := &likewisev1.Selection{UserPrefix: c.Prefix, StartTime: timestamppb.New(c.From), EndTime: timestamppb.New(c.Until)}
	return c.previewOrClear(ctx, std, parent.adminFlags, selection)
}

type clearUnmatched struct{ confirmFlag }

func (*clearUnmatched) Help() string { return "Example:\n  likewise clear unmatched" }

func (c *clearUnmatched) Run(ctx context.Context, std cli.Streams, parent *Clear) error {
	return c.previewOrClear(ctx, std, parent.adminFlags, &likewisev1.Selection{UnmatchedVideos: true})
}

type confirmFlag struct {
	Yes bool `help:"Remove the reactions. Without this flag, print only their number and the most affected videos."`
}

func (f confirmFlag) previewOrClear(ctx context.Context, std cli.Streams, flags adminFlags, selection *likewisev1.Selection) error {
	if f.Yes {
		return clearReactions(ctx, std, flags, selection)
	}

	req := &likewisev1.PreviewClearRequest{Selection: selection}
	_, err := runSteps(ctx, std, flags, adminClient.PreviewClear, req, func(total *likewisev1.PreviewClearResponse) {
		reactions := map[string]int64{} // several steps can name the same video
		for _, video := range total.GetVideos() {
			reactions[video.GetVideoId()] += video.GetReactions()
		}

		fmt.Fprintf(std.Out, "--yes would remove %s to %s\n", cli.Plural(total.GetReactions(), "reaction"), cli.Plural(len(reactions), "video"))
		for _, video := range largest(slices.Sorted(maps.Keys(reactions)), func(video string) int64 { return reactions[video] }) {
			fmt.Fprintf(std.Out, "%9d  %s\n", reactions[video], cli.FormatID(video))
		}
	})
	return err
}

func clearReactions(ctx context.Context, std cli.Streams, flags adminFlags, selection *likewisev1.Selection) error {
	req := &likewisev1.ClearReactionsRequest{Selection: selection}

	total, err := runSteps(ctx, std, flags, adminClient.ClearReactions, req, func(total *likewisev1.ClearReactionsResponse) {
		fmt.Fprintf(std.Out, "%d removed, %d left\n", total.GetRemoved(), total.GetLeft())

		if total.GetRemoved() > 0 || total.GetContinuationToken() != "" { // an interrupted step may have removed reactions
			fmt.Fprintf(std.Out, "to undo before %s: likewise clear undo %s\n", formatTime(total.GetUndoDeadline()), total.GetClearId())
		}
	})
	return cmp.Or(err, checkLeft(total.GetLeft(), "a user is still reacting; block the user, and repeat the command"))
}

type clearList struct {
	UserID string `arg:"" optional:"" help:"List only the clears that removed reactions of this user."`
}

func (*clearList) Help() string {
	return "A clear's reactions are counted up to 10,000.\n\nExample:\n  likewise clear list mallory"
}

func (c *clearList) Run(ctx context.Context, std cli.Streams, parent *Clear) error {
	req := &likewisev1.ListClearsRequest{UserId: c.UserID}

	_, err := runSteps(ctx, std, parent.adminFlags, adminClient.ListClears, req, func(total *likewisev1.ListClearsResponse) {
		if len(total.GetClears()) == 0 {
			fmt.Fprintln(std.Err, "no clear can be undone")
		}

		for _, listed := range total.GetClears() {
			fmt.Fprintf(std.Out, "%s: %s of %s, cleared by %s; undo until %s\n", listed.GetClearId(), cli.Plural(listed.GetReactions(), "reaction"),
				describeSelection(listed.GetSelection()), cli.FormatID(listed.GetActor()), formatTime(listed.GetUndoDeadline()))
		}
	})
	return err
}

type clearUndo struct {
	ClearID string   `arg:"" help:"Undo the clear with this id."`
	UserID  filterID `arg:"" optional:"" help:"Restore only the reactions of this user."`
}

func (*clearUndo) Help() string {
	return `The command skips a reaction if its user has changed it since the clear or was erased, or if its video is deleted.

Example:
  likewise clear undo hp3k9x2m4q alice`
}

func (c *clearUndo) Run(ctx context.Context, std cli.Streams, parent *Clear) error {
	req := &likewisev1.UndoClearRequest{ClearId: c.ClearID, UserId: string(c.UserID)}

	_, err := runSteps(ctx, std, parent.adminFlags, adminClient.UndoClear, req, func(total *likewisev1.UndoClearResponse) {
		fmt.Fprintf(std.Out, "%d restored, %d skipped\n", total.GetRestored(), total.GetSkipped())
	})
	return err
}

// filterID is an optional id that narrows an operation. It must not be given as an empty text: an unset shell variable
// would otherwise widen the operation.
type filterID string

// UnmarshalText refuses an empty id. kong calls it.
func (id *filterID) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return cli.Usagef("the id is empty")
	}

	*id = filterID(text)
	return nil
}

func describeSelection(selection *likewisev1.Selection) string {
	switch {
	case selection.GetUnmatchedVideos():
		return "unmatched videos"
	case selection.GetUserPrefix() != "":
		return "prefix " + prefixArguments(selection.GetUserPrefix(), selection.GetStartTime(), selection.GetEndTime())
	default:
		return "user " + cli.FormatID(selection.GetUserId())
	}
}

// prefixArguments returns the arguments of the command "clear prefix".
func prefixArguments(prefix string, from, until *timestamppb.Timestamp) string {
	return fmt.Sprintf("%s --from %s --until %s", cli.FormatID(prefix), formatTime(from), formatTime(until))
}

func formatTime(t *timestamppb.Timestamp) string { return t.AsTime().Format(time.RFC3339) }

// largest sorts items by descending size, and returns the first shownItems.
func largest[T any](items []T, size func(T) int64) []T {
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(size(b), size(a)) })
	return items[:min(len(items), shownItems)]
}
