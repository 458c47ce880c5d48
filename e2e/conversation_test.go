package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// R1 to R3, R6 to R12: a fixed sequence of calls gets the same replies in every protocol.
func TestCallSequenceGivesSameResultsInEveryProtocol(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	forEachClient(t, apiclient.All(t), func(t *testing.T, cl apiclient.Client) {
		runConversation(t, c, []apiclient.Client{cl}, c.Nodes()[:1])
	})
}

// R12, R40: the replies stay the same if each call uses another protocol and another node.
func TestCallSequenceGivesSameResultsAcrossProtocolsAndRegions(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	runConversation(t, c, apiclient.All(t), c.Nodes())
}

// runConversation sends a fixed sequence of calls and checks each reply. Each call uses the next client and the next
// node. The order of the steps matters: each step starts from the reactions that the previous step left.
func runConversation(t *testing.T, testCluster *testcluster.Cluster, clients []apiclient.Client, nodes []*cluster.Node) {
	c := newConversation(t, clients, nodes)
	c.setSwitchAndUndo()
	c.writeConditionally()
	c.repeatWithIdempotencyKey()
	c.readBatches()
	c.disableVideo()
	c.deleteAndRestoreVideo()
	require.Positive(t, c.repliesWithCounts, "no write response had counts that included the write")
	testCluster.RequireCounts(t, storage.VideoID(c.video), 0, 0)
}

func (c *conversation) setSwitchAndUndo() {
	c.expect(c.get(), "NONE v0")
	c.expect(c.counts(), "0:0")
	c.expect(c.remove(), "NONE -> NONE v0, unchanged, 0:0")
	c.expect(c.set(like), "NONE -> LIKE v1, changed, 1:0")
	c.expect(c.get(), "LIKE v1")
	c.expect(c.set(like), "LIKE -> LIKE v1, unchanged, 1:0")
	c.expect(c.vote("like"), "LIKE -> LIKE v1, unchanged, 1:0")
	c.expect(c.set(dislike), "LIKE -> DISLIKE v2, changed, 0:1")
	c.expect(c.counts(), "0:1")
	c.expect(c.set(none), "DISLIKE -> NONE v3, changed, 0:0")
	c.expect(c.get(), "NONE v3")
	c.expect(c.remove(), "NONE -> NONE v3, unchanged, 0:0")
	c.expect(c.vote("like"), "NONE -> LIKE v4, changed, 1:0")
	c.expect(c.remove(), "LIKE -> NONE v5, changed, 0:0")
	c.expect(c.vote("dislike"), "NONE -> DISLIKE v6, changed, 0:1")
	c.expect(c.set(likewisev1.Reaction_REACTION_UNSPECIFIED), "invalid_argument") // a missing reaction is not an undo
	c.expect(apiclient.NewRequest("", c.set(like).Message), "unauthenticated")
	c.expect(c.vote("none"), "DISLIKE -> NONE v7, changed, 0:0")
}

func (c *conversation) writeConditionally() {
	c.expect(c.ifVersion(0, c.set(like)), "NONE -> LIKE v8, changed, 1:0") // version 0 matches "no reaction"
	c.expect(c.ifVersion(0, c.set(dislike)), "failed_precondition, current LIKE v8")
	c.expect(c.ifVersion(7, c.set(dislike)), "failed_precondition, current LIKE v8")
	c.expect(c.ifVersion(8, c.set(dislike)), "LIKE -> DISLIKE v9, changed, 0:1")
	c.expect(c.ifVersion(8, c.remove()), "failed_precondition, current DISLIKE v9")
	c.expect(c.ifVersion(9, c.remove()), "DISLIKE -> NONE v10, changed, 0:0")
	c.expect(c.ifVersion(9, c.vote("like")), "failed_precondition, current NONE v10")
	c.expect(c.ifVersion(10, c.vote("like")), "NONE -> LIKE v11, changed, 1:0")

	c.expect(c.ifMatch(11, c.set(dislike)), "LIKE -> DISLIKE v12, changed, 0:1")
	c.expect(c.ifMatch(11, c.set(like)), "failed_precondition, current DISLIKE v12")
	c.expect(c.set(like).WithHeader("If-None-Match", "*"), "failed_precondition, current DISLIKE v12")
	c.expect(c.ifMatch(11, c.remove()), "failed_precondition, current DISLIKE v12")
	c.expect(c.ifMatch(12, c.remove()), "DISLIKE -> NONE v13, changed, 0:0")
	c.expect(c.vote("dislike").WithHeader("If-None-Match", "*"), "NONE -> DISLIKE v14, changed, 0:1")
}

func (c *conversation) repeatWithIdempotencyKey() {
	const stored, reused = "DISLIKE -> LIKE v15, changed, ", "already_exists, key reused"
	c.expect(withKey("first", c.set(like)), stored+"1:0")
	c.expect(withKey("first", c.set(like)), stored+"1:0")
	c.expect(c.set(like).WithHeader("Idempotency-Key", "first"), stored+"1:0")
	c.expect(withKey("first", c.vote("like")), stored+"1:0")

	c.expect(withKey("first", c.set(dislike)), reused)
	c.expect(withKey("first", c.remove()), reused)
	c.expect(c.vote("dislike").WithHeader("Idempotency-Key", "first"), reused)
	c.expect(withKey("first", c.ifVersion(15, c.set(like))), reused)

	// Earlier, the user sent a like with the idempotency key "first". Now the user undoes the like, and then resends
	// the earlier request. That retry must not restore the like. Its reply repeats the original result, but has the
	// current counts.
	c.expect(c.set(none), "LIKE -> NONE v16, changed, 0:0")
	c.expect(withKey("first", c.set(like)), stored+"0:0")
	c.expect(c.get(), "NONE v16")

	// An idempotency key applies to one video only.
	other := apiclient.NewRequest(c.userToken, &likewisev1.SetReactionRequest{VideoId: c.otherVideo, Reaction: dislike})
	c.expect(withKey("first", other), "NONE -> DISLIKE v1, changed, 0:1")

	// A refused write does not use up its idempotency key.
	c.expect(withKey("second", c.ifVersion(13, c.set(like))), "failed_precondition, current NONE v16")
	c.expect(withKey("second", c.set(like)), "NONE -> LIKE v17, changed, 1:0")
}

func (c *conversation) readBatches() {
	c.expect(c.batchGet(), "LIKE v17 | DISLIKE v1 | NONE v0 | LIKE v17")
	c.expect(c.batchCounts(), "1:0 | 0:1 | 0:0 | 1:0")
}

func (c *conversation) disableVideo() {
	const disabled = "failed_precondition, video DISABLED"
	disable := c.setState(likewisev1.VideoState_DISABLED)
	c.expect(apiclient.NewRequest(c.userToken, disable.Message), "permission_denied")
	c.expect(disable, "ACTIVE -> DISABLED, changed, generation 1")
	c.expect(disable, "DISABLED -> DISABLED, unchanged, generation 1")
	c.expect(c.set(dislike), disabled)
	c.expect(c.remove(), disabled)
	c.expect(c.vote("none"), disabled)
	c.expect(withKey("second", c.set(like)), "NONE -> LIKE v17, changed, 1:0") // the stored result
	c.expect(c.get(), "LIKE v17")
	c.expect(c.counts(), "1:0")
}

func (c *conversation) deleteAndRestoreVideo() {
	const deleted = "not_found, video DELETED"
	c.expect(c.setState(likewisev1.VideoState_DELETED), "DISABLED -> DELETED, changed, generation 2")
	c.expect(c.set(dislike), "failed_precondition, video DELETED")
	c.expect(c.get(), deleted)
	c.expect(c.batchGet(), deleted+" | DISLIKE v1 | NONE v0 | "+deleted)
	c.await(c.counts(), deleted)
	c.await(c.batchCounts(), deleted+" | 0:1 | 0:0 | "+deleted)

	c.expect(c.setState(likewisev1.VideoState_ACTIVE), "DELETED -> ACTIVE, changed, generation 3")
	c.expect(c.get(), "LIKE v17")
	c.expect(c.set(none), "LIKE -> NONE v18, changed, 0:0")
	c.await(c.counts(), "0:0")
}
