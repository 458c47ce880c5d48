package failurelog

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestLog(t *testing.T) {
	t.Parallel()
	results := map[rune]error{'.': nil, 'x': io.EOF, 'r': ReportedError{io.EOF}, 'd': &pgconn.PgError{}}
	for name, c := range map[string]struct {
		attempts string // one each second
		want     string // the messages, each with its failures and duration
	}{
		"successes":           {"......", ""},
		"two outages":         {"xxx......x.....", "down 1 0s; up 3 3s; down 1 0s; up 1 1s; "},
		"a long outage":       {strings.Repeat("x", 600), "down 1 0s; down 11 10s; down 31 30s; down 91 1m30s; down 271 4m30s; down 571 9m30s; "},
		"alternating results": {"x.x.x.x......", "down 1 0s; up 4 7s; "},
		"a new cause":         {strings.Repeat("x", 15) + strings.Repeat("d", 30), "down 1 0s; down 11 10s; down 21 20s; "},
		"reported errors":     {"rxrrrrrr.", "down 1 0s; up 1 7s; "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				core, lines := observer.New(zap.InfoLevel)
				log := New(zap.New(core), "down", "up")
				for _, attempt := range c.attempts {
					log.Record(results[attempt])
					<-time.After(time.Second)
				}
				var got strings.Builder
				for _, line := range lines.All() {
					fmt.Fprintf(&got, "%s %v %v; ", line.Message, line.ContextMap()["failures"], line.ContextMap()["duration"])
				}
				require.Equal(t, c.want, got.String())
			})
		})
	}
}
