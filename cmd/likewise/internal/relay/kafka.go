package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"
)

const (
	// kafkaTimeout is how long the relay waits for Kafka before it logs a warning.
	kafkaTimeout = 10 * time.Second
	// resetKey is the record key of stream.reset. No change has this key, because the key of a change has a slash.
	resetKey = "stream.reset"
)

// KafkaConfig says how to connect to the brokers.
type KafkaConfig struct {
	Dial func(ctx context.Context, network, addr string) (net.Conn, error) // nil means TCP without TLS
	SASL sasl.Mechanism                                                    // nil means no authentication
}

// kafka writes events to one topic. Its producer is idempotent, so the producer's retries keep the order of records.
type kafka struct {
	topic   string
	options []kgo.Opt
	client  *kgo.Client
	primed  bool // the client has written a record, so it knows the topic's partitions
	log     *zap.Logger
}

// NewKafka returns the target for a URL of the form kafka://host:port,host:port/topic. It waits until a broker
// answers, or until ctx ends. It fails if Kafka refuses the credentials or the topic.
func NewKafka(ctx context.Context, to *url.URL, cfg KafkaConfig, log *zap.Logger) (Target, error) {
	form := regexp.MustCompile(`^kafka://[^/@,]+(,[^/@,]+)*/[\w.-]{1,249}$`) // Kafka's rule for a topic's name
	if !form.MatchString(to.String()) {
		return nil, errors.New("want kafka://host:port/topic, without a password or a query")
	}

	k := &kafka{topic: strings.TrimPrefix(to.Path, "/"), log: log}
	k.options = []kgo.Opt{
		kgo.SeedBrokers(strings.Split(to.Host, ",")...),
		kgo.Dialer(cfg.Dial),
		kgo.ClientID("likewise-relay"),
		kgo.DefaultProduceTopic(k.topic),
		kgo.MetadataMinAge(250 * time.Millisecond), // by default, a retry waits up to 5 s for a partition's new leader
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(kgo.GzipCompression()), // kafkajs needs a plug-in for every other codec
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(partitioner)),
		// The producer buffers a whole page before it sends. So when Kafka refuses a record, the producer also
		// fails the partition's later records, and no later change overtakes the refused change.
		kgo.ManualFlushing(),
	}
	if cfg.SASL != nil {
		k.options = append(k.options, kgo.SASL(cfg.SASL))
	}

	var err error
	if k.client, err = kgo.NewClient(k.options...); err != nil {
		return nil, fmt.Errorf("want kafka://host:port/topic: %w", err)
	}

	if err := retry(ctx, log, "checking the Kafka topic", func() error { return k.check(ctx) }); err != nil {
		k.Close()
		return nil, err
	}

	return k, nil
}

// partitioner hashes the key of a change as Kafka's Java client does. A stream.reset names its own partition.
func partitioner(topic string) func(*kgo.Record, int) int {
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(topic)
	return func(record *kgo.Record, partitions int) int {
		if string(record.Key) == resetKey {
			return int(record.Partition)
		}
		return byKey.Partition(record, partitions)
	}
}

// check returns nil if the relay may write to the topic. It marks an error as permanent if the operator must act.
func (k *kafka) check(ctx context.Context) error {
	_, err := k.partitions(ctx)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)

	var advice string
	switch {
	case untrusted:
		advice = "name the broker as in its certificate, and set LIKEWISE_KAFKA_CA to the certificate's CA"
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		advice = "correct LIKEWISE_KAFKA_USER or LIKEWISE_KAFKA_PASSWORD"
	case errors.Is(err, kerr.UnsupportedSaslMechanism), errors.Is(err, kerr.IllegalSaslState):
		advice = "set LIKEWISE_KAFKA_SASL as the broker requires"
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException):
		advice = "create the topic, or correct its name"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		advice = "allow the relay's Kafka user to write to the topic"
	default:
		return err
	}

	return backoff.Permanent(fmt.Errorf("%s: %w", advice, err))
}

// partitions returns the number of the topic's partitions. It fails if the relay may not write to the topic.
func (k *kafka) partitions(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()

	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &k.topic}}
	req.IncludeTopicAuthorizedOperations = true

	resp, err := req.RequestWith(ctx, k.client)
	if err != nil {
		return 0, fmt.Errorf("connect to Kafka: %w", err)
	}
	if len(resp.Topics) != 1 {
		return 0, fmt.Errorf("topic %s: the broker described %d topics", k.topic, len(resp.Topics))
	}

	topic := resp.Topics[0]
	err = kerr.ErrorForCode(topic.ErrorCode)
	// The bit set is not positive if the broker does not report the allowed operations.
	if allowed := topic.AuthorizedOperations; err == nil && allowed > 0 && allowed&(1<<kmsg.ACLOperationWrite) == 0 {
		err = kerr.TopicAuthorizationFailed
	}
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", k.topic, err)
	}

	return len(topic.Partitions), nil
}

// Deliver implements Target. If Kafka refuses a record, Deliver sends all events again.
func (k *kafka) Deliver(ctx context.Context, events []Event) error {
	return retry(ctx, k.log, "writing to Kafka", func() error {
		err := k.produce(ctx, events)
		if err == nil || ctx.Err() != nil {
			return err
		}

		// A client never recovers from some errors, such as a refused producer id. So the retry uses a new client.
		client, clientErr := kgo.NewClient(k.options...)
		if clientErr == nil {
			k.client.Close()
			k.client = client
			k.primed = false
		}

		return errors.Join(err, clientErr)
	})
}

// produce sends the events, and waits until Kafka has acknowledged or refused each record.
func (k *kafka) produce(ctx context.Context, events []Event) error {
	// A new client assigns records to partitions while it already sends them. A record could then overtake a refused
	// record. So the first event goes alone.
	if !k.primed {
		k.primed = true
		if err := k.produce(ctx, events[:1]); err != nil {
			return err
		}
		events = events[1:]
	}

	var result kgo.FirstErrPromise
	for _, event := range events {
		if event.Change != nil {
			k.client.Produce(ctx, &kgo.Record{Key: []byte(event.key()), Value: event.Body}, result.Promise())
			continue
		}

		partitions, err := k.partitions(ctx)
		if err != nil {
			return err
		}
		for partition := range int32(partitions) { //nolint:gosec // Kafka counts partitions in 32 bits
			k.client.Produce(ctx, &kgo.Record{Key: []byte(resetKey), Value: event.Body, Partition: partition}, result.Promise())
		}
	}

	if err := k.flush(ctx); err != nil {
		return err
	}

	return result.Err()
}

// flush waits until the producer's buffer is empty, or until ctx ends. The producer retries silently while a broker
// is down, so flush logs a warning after each timeout.
func (k *kafka) flush(ctx context.Context) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, kafkaTimeout)
		err := k.client.Flush(attempt)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}

		k.log.Warn("Kafka has not acknowledged the changes yet: check the brokers and the topic's in-sync replicas")
	}
}

// BatchSize implements Target. A batch is a whole page.
func (*kafka) BatchSize() int { return math.MaxInt }

// Close implements Target.
func (k *kafka) Close() { k.client.Close() }
