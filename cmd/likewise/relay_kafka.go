package main

import (
	"context"
	"crypto/tls"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/relay"
)

// kafkaFlags say how the relay connects to Kafka.
type kafkaFlags struct {
	KafkaTLS      bool   `name:"kafka-tls" help:"Connect to Kafka with TLS."`
	KafkaCA       string `name:"kafka-ca" placeholder:"FILE" help:"Connect to Kafka with TLS, and trust these PEM certificates. Default: the CAs that this machine trusts."`
	KafkaSASL     string `name:"kafka-sasl" placeholder:"MECHANISM" help:"Authenticate to Kafka with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. PLAIN sends the password, so use it with TLS."`
	KafkaUser     string `placeholder:"USER" help:"The user for --kafka-sasl."`
	KafkaPassword string `placeholder:"SECRET" help:"The password for --kafka-sasl. Give it in the environment."`
}

func (f kafkaFlags) newKafka(ctx context.Context, to *url.URL, log *zap.Logger) (relay.Target, error) {
	cfg, err := f.kafkaConfig()
	if err != nil {
		return nil, usage(err)
	}
	target, err := relay.NewKafka(ctx, to, cfg, log)
	return target, usage(refused("to", err))
}

func (f kafkaFlags) kafkaConfig() (cfg relay.KafkaConfig, err error) {
	if f.KafkaTLS || f.KafkaCA != "" {
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		if cfg.TLS.RootCAs, err = readAuthority(given{"kafka-ca", f.KafkaCA}); err != nil {
			return cfg, err
		}
	}
	if f.KafkaSASL+f.KafkaUser+f.KafkaPassword == "" {
		return cfg, nil
	}
	cfg.SASL = map[string]sasl.Mechanism{
		"PLAIN":         saslplain.Auth{User: f.KafkaUser, Pass: f.KafkaPassword}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: f.KafkaUser, Pass: f.KafkaPassword}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: f.KafkaUser, Pass: f.KafkaPassword}.AsSha512Mechanism(),
	}[strings.ToUpper(f.KafkaSASL)]
	switch {
	case cfg.SASL == nil:
		return cfg, wrongf("kafka-sasl", "want PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, have %q", f.KafkaSASL)
	case f.KafkaUser == "" || f.KafkaPassword == "":
		return cfg, wrongf("kafka-sasl", "needs LIKEWISE_KAFKA_USER and LIKEWISE_KAFKA_PASSWORD")
	default:
		return cfg, nil
	}
}
