package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/loopback"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
)

const kafkaPartitions = 3

func startKafka(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	cluster, err := kfake.NewCluster(append(options, kfake.SeedTopics(kafkaPartitions, "reactions"))...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

func kafkaTarget(t *testing.T, cluster *kfake.Cluster) Target {
	t.Helper()
	to, err := url.Parse("kafka://" + strings.Join(cluster.ListenAddrs(), ",") + "/reactions")
	require.NoError(t, err)
	target, err := NewKafka(t.Context(), to, KafkaConfig{}, zap.NewNop())
	require.NoError(t, err)
	t.Cleanup(target.Close)
	return target
}

// kafkaEvents returns the versions 1 to n for each of ten users. A body is the version, padded to 4 kB.
func kafkaEvents(n int) (events []Event) {
	for i := range 10 * n {
		change := &likewisev1.Change{VideoId: "pets/cat", UserId: fmt.Sprint("user/", i%10)}
		events = append(events, Event{Change: change, Body: fmt.Appendf(nil, "%4000d", i/10+1)})
	}
	return events
}

// storedRecords returns all records of the topic. The records of one partition are in order.
func storedRecords(t *testing.T, cluster *kfake.Cluster) (records []*kgo.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.ConsumeTopics("reactions"))
	require.NoError(t, err)
	defer client.Close()
	var stored int64
	for _, partition := range cluster.PartitionInfos("reactions") {
		stored += partition.HighWatermark
	}
	for int64(len(records)) < stored {
		fetches := client.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// R27, R34
func TestKafkaKeepsOrderOfKeyAcrossRetries(t *testing.T) {
	t.Parallel()
	const versions = 100 // 4 MB, so the page needs several batches
	for name, test := range map[string]struct {
		request kmsg.Key
		err     *kerr.Error // nil closes the connection
		spared  int32       // the number of requests that pass before the fault
		repeats bool        // the relay sends the page again
	}{
		"lost connection":      {request: kmsg.Produce},
		"too few replicas":     {request: kmsg.Produce, err: kerr.NotEnoughReplicas, spared: 1},
		"timeout after append": {request: kmsg.Produce, err: kerr.RequestTimedOut, spared: 1},
		"refused first record": {request: kmsg.Produce, err: kerr.InvalidRecord},
		"refused batch":        {request: kmsg.Produce, err: kerr.InvalidRecord, spared: 1, repeats: true},
		"refused producer id":  {request: kmsg.InitProducerID, err: kerr.ClusterAuthorizationFailed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := startKafka(t)
			weakAcks := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Observe: true, When: func(req kmsg.Request) bool {
				produce, ok := req.(*kmsg.ProduceRequest)
				return ok && produce.Acks != -1
			}})
			if test.err == nil {
				cluster.ControlKey(test.request.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
					return nil, errors.New("close the connection"), true
				})
			} else {
				var requests atomic.Int32
				fault := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{test.request}, Err: test.err, When: func(kmsg.Request) bool { return requests.Add(1) > test.spared }})
				defer func() { require.Equal(t, 1, fault.Hits()) }()
			}
			require.NoError(t, kafkaTarget(t, cluster).Deliver(t.Context(), kafkaEvents(versions)))

			records := storedRecords(t, cluster)
			newest, used := map[string]int{}, map[int32]bool{}
			for _, record := range records {
				version, err := strconv.Atoi(strings.TrimSpace(string(record.Value)))
				require.NoError(t, err)
				key := string(record.Key)
				require.LessOrEqual(t, version, newest[key]+1, "%s skips a version", key)
				newest[key], used[record.Partition] = max(version, newest[key]), true
			}
			for user := range 10 {
				require.Equal(t, versions, newest[fmt.Sprint("pets%2Fcat/user/", user)])
			}
			require.True(t, test.repeats || len(records) == 10*versions, "%d records", len(records))
			require.Len(t, used, kafkaPartitions, "one video uses all partitions")
			require.Zero(t, weakAcks.Hits(), "all replicas must acknowledge")
		})
	}
}

func TestKafkaSendsResetToEveryPartition(t *testing.T) {
	t.Parallel()
	cluster := startKafka(t)
	require.NoError(t, kafkaTarget(t, cluster).Deliver(t.Context(), []Event{{Body: []byte("reset")}}))
	var got []string
	for _, record := range storedRecords(t, cluster) {
		got = append(got, fmt.Sprintf("%d %s %s", record.Partition, record.Key, record.Value))
	}
	require.ElementsMatch(t, []string{"0 stream.reset reset", "1 stream.reset reset", "2 stream.reset reset"}, got)
}

func TestKafkaWaitsForBrokerAtStart(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr(t.Context(), loopback.Host())
	require.NoError(t, err)
	core, logs := observer.New(zap.WarnLevel)
	var group errgroup.Group
	group.Go(func() error {
		target, err := NewKafka(t.Context(), &url.URL{Scheme: "kafka", Host: addr, Path: "/reactions"}, KafkaConfig{}, zap.New(core))
		if err != nil {
			return err
		}
		defer target.Close()
		return target.Deliver(t.Context(), kafkaEvents(1))
	})
	wait.Until(t, "the relay warns of the unreachable broker", func() bool { return logs.Len() > 0 })
	cluster := startKafka(t, kfake.NumBrokers(1), kfake.ListenFn(func(network, _ string) (net.Listener, error) {
		return net.Listen(network, addr)
	}))
	require.NoError(t, group.Wait())
	require.Len(t, storedRecords(t, cluster), 10)
}

func TestKafkaDeliverEndsWithContextWhileBrokerHangs(t *testing.T) {
	t.Parallel()
	cluster := startKafka(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		cancel()
		return nil, nil, true // no reply
	})
	require.ErrorIs(t, kafkaTarget(t, cluster).Deliver(ctx, kafkaEvents(1)), context.Canceled)
}
