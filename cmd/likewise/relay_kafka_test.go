package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likewise/cmd/likewise/internal/bench/bulk"
	"likewise/deploy/local/workload"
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
	args := []string{"relay", "--addr", opsAddr, "--dev-secret", "--from", "oldest", "--to", to, "--cursor-file", filepath.Join(t.TempDir(), "cursor")}
	ctx, cancel := context.WithCancel(t.Context())
	log, ended := &logBuffer{}, make(chan int, 1)
	go func() { ended <- run(ctx, args, streams{out: io.Discard, err: log}) }()
	defer func() {
		cancel()
		require.Equal(t, statusOK, <-ended, "%s", log)
	}()
	work()
}

func startNodeForKafka(t testing.TB, databaseURL string) *running {
	t.Helper()
	return startNode(t, []string{
		"serve", "--region", "eu", "--listen", "127.0.0.1:0", "--database-url", databaseURL, "--dev-secret",
		"--ops-listen", "127.0.0.1:0", "--limit-reactions", "0", "--deadline", "30s",
	})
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
	node := startNodeForKafka(t, storagetest.EmptyURL(t))
	to, consumer := newKafkaTopic(t)
	httpClient := &http.Client{Transport: &http.Transport{}}
	defer httpClient.CloseIdleConnections()
	client, random := workload.Dial(httpClient, node.addr), rand.New(rand.NewPCG(1, 2))
	videos, reactions := []string{"cat", "dog"}, []likewisev1.Reaction{likewisev1.Reaction_LIKE, likewisev1.Reaction_DISLIKE, likewisev1.Reaction_NONE}

	var input []consumed
	relayWhile(t, node.ops, to, func() {
		changed := 0
		for range 200 {
			token, err := mintUser(fmt.Sprint("Zoë/", random.IntN(20)), time.Hour)
			require.NoError(t, err)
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

func TestKafkaSettingsAreCheckedAtStart(t *testing.T) {
	cert, key := selfSigned(t, &bench{dir: t.TempDir()})
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	cluster := startFakeKafka(t, kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}), kfake.SeedTopics(1, "reactions"),
		kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "relay", "pass-word"),
		kfake.Superuser("SCRAM-SHA-256", "relay", "pass-word"), kfake.Superuser("SCRAM-SHA-512", "relay", "pass-word"),
		kfake.User("PLAIN", "reader", "pass-word", kfake.ACL{
			Resource: kmsg.ACLResourceTypeTopic, Name: "reactions", Pattern: kmsg.ACLResourcePatternTypeLiteral,
			Operation: kmsg.ACLOperationRead, Allow: true,
		}))
	// After a wrong password, kfake only closes the connection. Kafka first replies with this error.
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		login, ok := req.(*kmsg.SASLAuthenticateRequest)
		refusal := &kmsg.SASLAuthenticateResponse{Version: req.GetVersion(), ErrorCode: kerr.SaslAuthenticationFailed.Code}
		return refusal, nil, ok && strings.HasSuffix(string(login.SASLAuthBytes), "wrong-pass-word")
	})
	broker := "kafka://" + cluster.ListenAddrs()[0]
	for name, test := range map[string]struct{ variable, to, want string }{
		"PLAIN":                  {},
		"SCRAM-SHA-256":          {variable: "SASL=SCRAM-SHA-256"},
		"SCRAM-SHA-512":          {variable: "SASL=scram-sha-512"},
		"no topic":               {to: broker, want: "--to: want kafka://host:port/topic"},
		"password in the URL":    {to: "kafka://relay:pass-word@broker/reactions", want: "--to: want kafka://host:port/topic"},
		"unknown topic":          {to: broker + "/other", want: "create the topic"},
		"no right to write":      {variable: "USER=reader", want: "allow the relay's Kafka user to write"},
		"wrong password":         {variable: "PASSWORD=wrong-pass-word", want: "correct LIKEWISE_KAFKA_USER or LIKEWISE_KAFKA_PASSWORD"},
		"no password":            {variable: "PASSWORD=", want: "--kafka-sasl: needs"},
		"unknown SASL mechanism": {variable: "SASL=GSSAPI", want: "--kafka-sasl: want PLAIN"},
		"untrusted certificate":  {variable: "CA=", want: "set LIKEWISE_KAFKA_CA"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, variable := range []string{"TLS=true", "CA=" + cert, "SASL=PLAIN", "USER=relay", "PASSWORD=pass-word", test.variable} {
				if suffix, value, ok := strings.Cut(variable, "="); ok {
					t.Setenv("LIKEWISE_KAFKA_"+suffix, value)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait.Timeout)
			defer cancel()
			log, ended := &logBuffer{}, make(chan int, 1)
			args := []string{"relay", "--addr", "127.0.0.1:1", "--dev-secret", "--to", cmp.Or(test.to, broker+"/reactions"), "--cursor-file", filepath.Join(t.TempDir(), "cursor")}
			go func() { ended <- run(ctx, args, streams{out: io.Discard, err: log}) }()
			if test.want == "" {
				wait.Until(t, "the relay has started", func() bool { return strings.Contains(log.String(), `"relaying"`) })
				cancel()
				require.Equal(t, statusOK, <-ended)
				return
			}
			require.Equal(t, statusUsage, <-ended, "%s", log)
			requireOneLine(t, log.String())
			require.Contains(t, log.String(), test.want)
			require.NotContains(t, log.String(), "pass-word")
		})
	}
}

// BenchmarkKafkaRelay runs the relay command between a real node on PostgreSQL and kfake. The goal is 20,000 changes/s.
func BenchmarkKafkaRelay(b *testing.B) {
	const logLength = 100_000
	storagetest.NeedsPostgreSQL(b, "package bulk fills the log")
	databaseURL := storagetest.EmptyURL(b)
	node := startNodeForKafka(b, databaseURL)
	db, err := bulk.Open(b.Context(), databaseURL)
	require.NoError(b, err)
	_, err = db.Fill(b.Context(), "cat", logLength, nil)
	require.NoError(b, err)
	require.NoError(b, db.VacuumAndCheckpoint(b.Context()))
	require.NoError(b, db.Close(b.Context()))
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
