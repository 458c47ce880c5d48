package relay

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

// StreamFlags say which changes a command reads, and from which node. The commands changes and relay share them.
type StreamFlags struct {
	Cause []string `enum:"user,import,erasure,cleanup,admin" placeholder:"CAUSE" help:"Keep only the changes with these causes: ${enum}."`
	Slots string   `default:"0-255" placeholder:"RANGE" help:"Read only these slots, so that several readers can share the work."`
	cli.NodeFlags
}

// NewReader returns a reader that starts at the value of --from, and the reader's node. The caller closes the node.
func (f StreamFlags) NewReader(from string, log *zap.Logger) (*Reader, *cli.Node, error) {
	start, err := parseStart(from, f.Slots)
	if err != nil {
		return nil, nil, err
	}

	node, err := f.Connect(cli.OpsPort, "", auth.ScopeChanges)
	if err != nil {
		return nil, nil, err
	}

	reader := &Reader{Client: likewisev1connect.NewChangeServiceClient(node, node.URL), Log: log, Position: start}
	for _, name := range f.Cause {
		reader.Causes = append(reader.Causes, likewisev1.Cause(likewisev1.Cause_value[strings.ToUpper(name)]))
	}

	return reader, node, nil
}

// parseStart returns the position that the flags --from and --slots name.
func parseStart(from, slots string) (Position, error) {
	first, last, ok := cli.ParseSlots(slots)
	if !ok {
		return Position{}, cli.Usagef("--slots: want a range within 0-255, such as 0-127, have %q", slots)
	}

	start := Position{Slots: fmt.Sprintf("%d-%d", first, last)}
	age, ageErr := time.ParseDuration(from)
	at, timeErr := time.Parse(time.RFC3339, from)

	switch {
	case from == "oldest":
	case from == "now":
		start.Time = time.Now()
		start.Now = true
	case ageErr == nil && age >= 0:
		start.Time = time.Now().Add(-age)
	case timeErr == nil:
		start.Time = at
	case len(from) < 100: // an export's cursor is much longer
		return start, cli.Usagef("--from: want now, oldest, an age such as 48h, a time such as 2026-12-01T00:00:00Z, "+
			"or an export's cursor, have %q", from)
	case start.Slots != "0-255":
		return start, cli.Usagef("--slots: an export's cursor covers all slots")
	default:
		start.Cursor = from
	}

	return start, nil
}

// kafkaFlags say how the relay connects to Kafka.
type kafkaFlags struct {
	TLS      bool   `name:"kafka-tls" env:"LIKEWISE_KAFKA_TLS" help:"Connect with TLS."`
	CA       string `name:"kafka-ca" env:"LIKEWISE_KAFKA_CA" placeholder:"FILE" help:"Connect with TLS, and trust these PEM certificates instead of the machine's."`
	SASL     string `name:"kafka-sasl" env:"LIKEWISE_KAFKA_SASL" placeholder:"MECHANISM" help:"Authenticate with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. PLAIN sends the password, so use it with TLS."`
	User     string `name:"kafka-user" env:"LIKEWISE_KAFKA_USER" placeholder:"USER" help:"Authenticate as this user."`
	Password string `name:"kafka-password" env:"LIKEWISE_KAFKA_PASSWORD" placeholder:"SECRET" help:"Authenticate with this password. Prefer the variable."`
}

func (f kafkaFlags) config() (cfg KafkaConfig, err error) {
	if f.TLS || f.CA != "" {
		if cfg.Dial, err = cli.TLSDialer("kafka-ca", f.CA); err != nil {
			return cfg, err
		}
	}

	if f.SASL+f.User+f.Password == "" {
		return cfg, nil
	}

	cfg.SASL = map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: f.User, Pass: f.Password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: f.User, Pass: f.Password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: f.User, Pass: f.Password}.AsSha512Mechanism(),
	}[strings.ToUpper(f.SASL)]

	switch {
	case cfg.SASL == nil:
		return cfg, cli.Usagef("--kafka-sasl: want PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, have %q", f.SASL)
	case f.User == "" || f.Password == "":
		return cfg, cli.Usagef("--kafka-sasl: needs LIKEWISE_KAFKA_USER and LIKEWISE_KAFKA_PASSWORD")
	default:
		return cfg, nil
	}
}
