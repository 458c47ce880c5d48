package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likewise/deploy/local/workload"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage/storagetest"
)

func startFakeKafka(t testing.TB, options ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	cluster, err := kfake.NewCluster(options...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

// newKafkaTopic creates a topic, and returns the topic's URL and a consumer. It uses the broker at the host:port
// in LIKEWISE_TEST_KAFKA, or else kfake.
func newKafkaTopic(t *testing.T) (string, *kgo.Client) {
	t.Helper()
	broker, topic := os.Getenv("LIKEWISE_TEST_KAFKA"), fmt.Sprint("likewise-test-", time.Now().UnixNano())
	if broker == "" {
		broker = startFakeKafka(t).ListenAddrs()[0]
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 4, ReplicationFactor: 1}}
	created, err := create.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(created.Topics[0].ErrorCode))
	wait.Until(t, "the broker knows the topic", func() bool {
		known, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(t.Context(), client)
		return err == nil && known.Topics[0].ErrorCode == 0
	})
	client.AddConsumeTopics(topic)
	return "kafka://" + broker + "/" + topic, client
}

// relayWhile runs "likewise relay" from the oldest change, until the function work returns.
func relayWhile(t testing.TB, opsAddr, to string, work func()) {
	t.Helper()
	args := []string{"relay", "--addr", opsAddr, "--from", "oldest", "--to", to, "--cursor-file", filepath.Join(t.TempDir(), "cursor")}
	relay := startCommand(t, args...)
	work()
	require.Equal(t, statusOK, relay.stop())
}

// consumed is a change as a consumer decodes it, without Likewise's types.
type consumed struct {
	VideoID, UserID, Reaction string
	Version                   int64 `json:",string"`
}

// countCopy builds a copy of the reactions, and returns counts such as "cat LIKE": 2.
// The function applies decides whether a change replaces the stored change of its video and user.
func countCopy(input []consumed, applies func(change, stored consumed) bool) map[string]int64 {
	reactions, counts := map[[2]string]consumed{}, map[string]int64{}
	for _, change := range input {
		if key := [2]string{change.VideoID, change.UserID}; applies(change, reactions[key]) {
			reactions[key] = change
		}
	}
	for _, stored := range reactions {
		if stored.Reaction != "NONE" {
			counts[stored.VideoID+" "+stored.Reaction]++
		}
	}
	return counts
}

// R27, R32
func TestKafkaConsumerCountsEqualGetCounts(t *testing.T) {
	t.Parallel()
	node := startNodeForChanges(t, storagetest.EmptyURL(t))
	to, consumer := newKafkaTopic(t)
	client, random := workload.Dial(apiclient.HTTP1(t), node.addr), rand.New(rand.NewPCG(1, 2))
	videos, reactions := []string{"cat", "dog"}, []likewisev1.Reaction{likewisev1.Reaction_LIKE, likewisev1.Reaction_DISLIKE, likewisev1.Reaction_NONE}

	var input []consumed
	relayWhile(t, node.ops, to, func() {
		changed := 0
		for range 200 {
			token := devToken(fmt.Sprint("Zoë/", random.IntN(20)))
			reply, err := client.SetReaction(verify.WithToken(t.Context(), token),
				&likewisev1.SetReactionRequest{VideoId: videos[random.IntN(2)], Reaction: reactions[random.IntN(3)]})
			require.NoError(t, err)
			if reply.GetChanged() {
				changed++
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), wait.Timeout)
		defer cancel()
		for len(input) < changed {
			fetches := consumer.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			for _, record := range fetches.Records() {
				var event struct{ Data consumed }
				require.NoError(t, json.Unmarshal(record.Value, &event))
				require.Equal(t, event.Data.VideoID+"/"+event.Data.UserID, string(record.Key))
				input = append(input, event.Data)
			}
		}
	})

	want := map[string]int64{}
	for _, video := range videos {
		reply, err := client.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: video})
		require.NoError(t, err)
		want[video+" LIKE"], want[video+" DISLIKE"] = reply.GetCounts().GetLikes(), reply.GetCounts().GetDislikes()
	}
	ifNewer := func(change, stored consumed) bool { return change.Version > stored.Version }
	always := func(_, _ consumed) bool { return true }
	require.Equal(t, want, countCopy(input, ifNewer))
	require.Equal(t, want, countCopy(input, always), "Kafka keeps the order of each key")

	// The sort makes the shuffled order independent of the order in which the consumer read the partitions.
	slices.SortStableFunc(input, func(a, b consumed) int {
		return cmp.Or(cmp.Compare(a.VideoID, b.VideoID), cmp.Compare(a.UserID, b.UserID))
	})
	doubled := slices.Repeat(input, 2)
	random.Shuffle(len(doubled), func(i, j int) { doubled[i], doubled[j] = doubled[j], doubled[i] })
	require.Equal(t, want, countCopy(doubled, ifNewer))
	require.NotEqual(t, want, countCopy(doubled, always), "negative control: a consumer needs the version check")
	t.Logf("%d changes; GetCounts: %v; without the version check: %v", len(input), want, countCopy(doubled, always))
}

// BenchmarkKafkaRelay runs the relay command between a real node on PostgreSQL and kfake. The goal is 20,000 changes/s.
func BenchmarkKafkaRelay(b *testing.B) {
	const logLength = 250 * 400
	storagetest.NeedsPostgreSQL(b, "the SQL that fills the log is written for PostgreSQL")
	databaseURL := storagetest.EmptyURL(b)
	node := startNodeForChanges(b, databaseURL)
	_, err := storagetest.Conn(b, databaseURL).Exec(b.Context(), `
		INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
		SELECT slot, n, 'cat', 'user-' || slot || '-' || n, 0, 1, n, 0, md5('')::UUID, now()
		  FROM generate_series(0, 249) AS slot, generate_series(1, 400) AS n;
		UPDATE slots SET next_offset = 401 WHERE slot < 250;
		ANALYZE changes`)
	require.NoError(b, err)
	cluster := startFakeKafka(b, kfake.SeedTopics(12, "reactions"))

	var want int64
	for b.Loop() {
		want += logLength
		relayWhile(b, node.ops, "kafka://"+cluster.ListenAddrs()[0]+"/reactions", func() {
			wait.Until(b, "Kafka has every change", func() bool {
				var stored int64
				for _, partition := range cluster.PartitionInfos("reactions") {
					stored += partition.HighWatermark
				}
				return stored >= want
			})
		})
	}
	b.ReportMetric(float64(want)/b.Elapsed().Seconds(), "changes/s")
}
