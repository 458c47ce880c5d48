package relay

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
)

// startupLog is a relay's output. It calls started when the relay logs that it has started.
type startupLog struct {
	bytes.Buffer
	started func()
}

func (l *startupLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`"relaying"`)) {
		l.started()
	}
	return l.Buffer.Write(line)
}

func TestKafkaSettingsAreCheckedAtStart(t *testing.T) {
	site := httptest.NewTLSServer(nil) // only for its certificate, which is valid for 127.0.0.1
	site.Close()
	cert := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}), 0o600))
	cluster := startKafka(t, kfake.TLS(&tls.Config{Certificates: site.TLS.Certificates}),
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
			log := &startupLog{started: cancel}
			var grammar struct {
				Relay Command `cmd:""`
			}
			args := []string{"relay", "--addr", "127.0.0.1:1", "--to", cmp.Or(test.to, broker+"/reactions"), "--cursor-file", filepath.Join(t.TempDir(), "cursor")}
			status := cli.Run(ctx, &grammar, args, cli.Streams{Out: log, Err: log})
			if test.want == "" {
				require.Equal(t, cli.StatusOK, status, "%s", log)
				require.Contains(t, log.String(), `"relaying"`)
				return
			}
			require.Equal(t, cli.StatusUsage, status, "%s", log)
			require.Regexp(t, `^likewise: .*`+regexp.QuoteMeta(test.want)+`.*\n$`, log.String())
			require.NotContains(t, log.String(), "pass-word")
		})
	}
}
