package likewisev1connect_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// This example likes a video. API_URL is a node's address, such as http://127.0.0.1:8080.
// USER_TOKEN comes from "likewise token --user alice".
func ExampleReactionServiceClient_setReaction() {
	client := likewisev1connect.NewReactionServiceClient(&http.Client{Timeout: time.Minute}, os.Getenv("API_URL"))
	ctx, call := connect.NewClientContext(context.Background())
	call.RequestHeader().Set("Authorization", "Bearer "+os.Getenv("USER_TOKEN"))

	// If the reply is lost, send the same request again. Its idempotency key prevents a second effect.
	request := &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_LIKE, IdempotencyKey: rand.Text()}
	reply, err := client.SetReaction(ctx, request)
	if err != nil {
		panic(err)
	}
	fmt.Println(reply.GetPreviousReaction(), "to", reply.GetReaction()) // NONE to LIKE
}

// This example reads the counts of a page of videos, and the user's reactions, in one call.
func ExampleReactionServiceClient_readPage() {
	client := likewisev1connect.NewReactionServiceClient(&http.Client{Timeout: time.Minute}, os.Getenv("API_URL"))
	ctx, call := connect.NewClientContext(context.Background())
	call.RequestHeader().Set("Authorization", "Bearer "+os.Getenv("USER_TOKEN"))

	page, err := client.BatchGetCounts(ctx, &likewisev1.BatchGetCountsRequest{VideoIds: []string{"cat", "dog"}, OwnReaction: true})
	if err != nil {
		panic(err)
	}
	for _, video := range page.GetOutcomes() {
		if failure := video.GetError(); failure != nil { // one video can fail, although the call succeeds
			fmt.Println(video.GetVideoId(), failure.GetMessage())
			continue
		}
		fmt.Println(video.GetVideoId(), video.GetCounts().GetLikes(), video.GetOwnReaction().GetReaction()) // cat 1 LIKE
	}
}

// This example follows the change log until a user likes the video "cat". OPS_URL is a node's --ops-listen address,
// such as http://127.0.0.1:8180. READER_TOKEN comes from "likewise token --scope likewise:changes".
func ExampleChangeServiceClient_followChanges() {
	client := likewisev1connect.NewChangeServiceClient(&http.Client{}, os.Getenv("OPS_URL"))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set("Authorization", "Bearer "+os.Getenv("READER_TOKEN"))

	request := &likewisev1.ListChangesRequest{Start: likewisev1.Start_OLDEST}
	for {
		page, err := client.ListChanges(ctx, request)
		if err != nil {
			panic(err) // after connect.CodeUnavailable, you can repeat the request
		}
		for _, change := range page.GetChanges() {
			if change.GetVideoId() == "cat" && change.GetReaction() == likewisev1.Reaction_LIKE {
				fmt.Println(change.GetUserId(), "likes cat") // alice likes cat
				return
			}
		}
		// To handle each change exactly once, store the cursor in one transaction with your own data.
		request = &likewisev1.ListChangesRequest{Cursor: page.GetCursor()}
		if !page.GetMore() {
			<-time.After(500 * time.Millisecond)
		}
	}
}
