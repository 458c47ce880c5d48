package standby

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
	"likewise/e2e/program"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

const (
	secret = "a secret of the tests of standbys and of nothing else"
	// patience bounds a call, and limit everything that should happen soon. They are
	// long, because the machine may be busy.
	patience = 30 * time.Second
	limit    = 4 * patience
	// primaryRegion has the primary; the other regions have a standby each.
	primaryRegion = "eu"
)

// deployment is a node in each of three regions, and a standby in each but the
// first.
type deployment struct {
	*cluster.Cluster
	url      string // of the database
	standbys map[string]*postgres.Standby
	http     *http.Client
}

func deploy(t *testing.T, options ...func(*cluster.Config)) *deployment {
	t.Helper()
	d := &deployment{url: storagetest.URL(t), standbys: make(map[string]*postgres.Standby)}
	for _, region := range []string{"us", "ap"} {
		d.standbys[region] = storagetest.Standby(t)
	}
	cfg := cluster.Config{
		Regions:        []string{primaryRegion, "us", "ap"},
		NodesPerRegion: 1,
		RTT:            wan.Uniform(40 * time.Millisecond),
		DatabaseURL:    d.url,
		ReplicaURLOf: func(region string) string {
			if d.standbys[region] == nil {
				return ""
			}
			return storagetest.StandbyURL(t, d.standbys[region], d.url)
		},
		JWTSecret: secret,
		// Callers who give no bound take old counts here, so that what the standby
		// has is seen; and caches are short, so that it is asked often.
		// Nodes wait for each other as long as callers do: the machine may be busy.
		Args: []string{"--counts-max-age", "60s", "--counts-refresh", "200ms", "--gossip-rejoin", "500ms", "--peer-timeout", patience.String()},
	}
	for _, o := range options {
		o(&cfg)
	}
	var err error
	if cfg.Binary == "" {
		cfg.Binary, err = program.Shipped(t.Context(), t.TempDir())
		require.NoError(t, err)
	}
	d.Cluster, err = cluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	d.http = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writersPerRegion + 4, DisableCompression: true}}
	t.Cleanup(func() { d.close(t) })
	return d
}

func (d *deployment) close(t *testing.T) {
	t.Helper()
	if t.Failed() {
		for _, n := range d.Nodes() {
			t.Logf("the log of %s ends with\n%s", n.Name(), n.LogTail())
		}
	}
	d.http.CloseIdleConnections()
	require.NoError(t, d.Close(context.WithoutCancel(t.Context())))
}

func (d *deployment) node(region string) *cluster.Node {
	for _, n := range d.Nodes() {
		if n.Region() == region {
			return n
		}
	}
	panic("there is no region " + region)
}

func (d *deployment) door(region string) likewisev1connect.ReactionServiceClient {
	return workload.Dial(d.http, d.node(region).Addr())
}

// metric adds up the samples of a region's node that begin with prefix and
// contain all of the labels.
func (d *deployment) metric(t *testing.T, region, prefix string, labels ...string) float64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.node(region).OpsAddr()+"/metrics", http.NoBody)
	require.NoError(t, err)
	resp, err := d.http.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return sum(t, string(text), prefix, labels)
}

func sum(t *testing.T, text, prefix string, labels []string) (total float64) {
	t.Helper()
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || !strings.HasPrefix(name, prefix) || !containsAll(name, labels) {
			continue
		}
		var v float64
		_, err := fmt.Sscan(value, &v)
		require.NoError(t, err, line)
		total += v
	}
	return total
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

// until asks again and again whether something holds, which it should soon. Unlike
// require.Eventually it asks in the test's own goroutine, so that the question may
// end the test.
func until(t *testing.T, pause time.Duration, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); wait(t.Context(), pause) {
		require.Less(t, time.Since(began), limit)
	}
}

// token mints a user's token.
func token(user string) (string, error) {
	return jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.RegisteredClaims{
		Subject:   user,
		ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}).SignedString([]byte(secret))
}

// video names one of the videos that everybody likes and looks at.
func video(i int) storage.VideoID { return storage.VideoID(fmt.Sprintf("video-%d", i)) }
