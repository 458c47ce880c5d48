package client

import (
	"cmp"
	"context"
	"fmt"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/transfer"
)

// UserClear is the command "user clear".
type UserClear struct {
	ID string `arg:"" help:"Clear the user with this id, as in the user's token."`

	Video filterID `placeholder:"VIDEO" help:"Remove only the reaction to this video."`
	adminFlags
}

// Help implements kong.HelpProvider.
func (*UserClear) Help() string {
	return `The user is not erased, and can still react. "likewise clear undo" restores the reactions.

Example:
  likewise user clear mallory`
}

// Run removes the user's reactions and prints the totals.
func (c *UserClear) Run(ctx context.Context, std cli.Streams) error {
	return clearReactions(ctx, std, c.adminFlags, &likewisev1.Selection{UserId: c.ID, VideoId: string(c.Video)})
}

// UserMerge is the command "user merge".
type UserMerge struct {
	mergeArgs
	adminFlags
}

// mergeArgs holds the arguments of "user merge" and "video merge".
type mergeArgs struct {
	Old string `arg:"" help:"Take the reactions from this id."`
	New string `arg:"" help:"Give the reactions to this id."`
}

// Help implements kong.HelpProvider.
func (*UserMerge) Help() string {
	return `If the new account has reacted to a video, or has taken its reaction back, that choice stays. A merge cannot be undone.

Example:
  likewise user merge alice-old alice`
}

// Run moves the reactions and prints the totals.
func (c *UserMerge) Run(ctx context.Context, std cli.Streams) error {
	req := &likewisev1.MergeUsersRequest{OldUserId: c.Old, NewUserId: c.New}

	total, err := runSteps(ctx, std, c.adminFlags, adminClient.MergeUsers, req, func(total *likewisev1.MergeUsersResponse) {
		fmt.Fprintf(std.Out, "%d added to the new account, %d removed from the old account, %d left\n",
			total.GetAdded(), total.GetRemoved(), total.GetLeft())
	})
	return cmp.Or(err, checkLeft(total.GetLeft(), `the video is deleted, the new account has taken its reaction back, `+
		`or the old account is still reacting; repeat the command, or remove the rest with "likewise user clear"`))
}

// UserExport is the command "user export".
type UserExport struct {
	ID string `arg:"" help:"Export the user with this id, as in the user's token."`

	adminFlags
}

// Help implements kong.HelpProvider.
func (*UserExport) Help() string {
	return `Write CSV, or JSON lines with --json. "likewise import" reads both.

Example:
  likewise user export alice > alice.csv`
}

// Run writes the user's reactions to standard output.
func (c *UserExport) Run(ctx context.Context, std cli.Streams) error {
	node, err := c.dial()
	if err != nil {
		return err
	}
	defer node.Close()

	format := "csv"
	if c.JSON {
		format = "jsonl"
	}

	user, _ := storage.EncodeUserID(c.ID) // the node refuses an invalid id
	var page *likewisev1.ListUserReactionsResponse

	return transfer.Export(std.Out, format, func(sqlstore.ListEntry) (entries []sqlstore.ListEntry, err error) {
		if page != nil && page.GetNextPageToken() == "" {
			return nil, nil
		}

		req := &likewisev1.ListUserReactionsRequest{UserId: c.ID, PageSize: 1000, PageToken: page.GetNextPageToken()}
		page, err = cli.Call(ctx, node, adminService(node).ListUserReactions, req)

		for _, listed := range page.GetReactions() {
			entry := sqlstore.ListEntry{User: user, Video: storage.VideoID(listed.GetVideoId()), UpdatedAt: listed.GetUpdatedAt().AsTime()}
			entry.Reaction = storage.Reaction(listed.GetReaction() - likewisev1.Reaction_NONE) //nolint:gosec // 1 or 2
			entries = append(entries, entry)
		}
		return entries, err
	})
}
