//go:build faults

package scenarios

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/internal/runner"
)

var (
	clockOffsets      = map[string]time.Duration{"us-1": time.Hour, "ap-1": -time.Hour}
	wrongClockCluster = &runner.ClusterConfig{ConfigureNodes: configureWrongClocks}
	wrongClockLimits  = runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second}
)

var clockScenarios = []runner.Scenario{
	{
		Name:      "clock_ahead",
		Invariant: "A node whose clock is an hour ahead lets no older write win, and reports no count as fresher than it is.",
		Cluster:   wrongClockCluster,
		Limits:    wrongClockLimits,
		Run:       func(s *runner.ScenarioContext) { runWrongClock(s, s.Node("us-1"), s.Node("us-2")) },
	},
	{
		Name:      "clock_behind",
		Invariant: "A node whose clock is an hour behind lets no newer write lose, and reports no count as older than it is.",
		Cluster:   wrongClockCluster,
		Limits:    wrongClockLimits,
		Run:       func(s *runner.ScenarioContext) { runWrongClock(s, s.Node("ap-1"), s.Node("ap-2")) },
	},
}

// runWrongClock checks that a node with a wrong clock accepts writes and shows fresh counts.
// It drains the region's other node for a while, so that the node with the wrong clock serves the region alone.
func runWrongClock(s *runner.ScenarioContext, wrong, neighbour *cluster.Node) {
	p := newProbeWithOneLike(s)
	s.Inject(runner.Fault{ // the clock is wrong from the node's start, and stays wrong
		Name:  fmt.Sprintf("offset the clock of %s by %s", wrong.Name(), clockOffsets[wrong.Name()]),
		Proof: func(ctx context.Context) (string, error) { return proveClockOffset(ctx, s, wrong) },
	})
	s.Sleep(2 * time.Second)
	s.During(drainNodes(s, neighbour), 2*time.Second)
	p.awaitWrites(defaultLimit, []*cluster.Node{wrong}, p.newUsers(3))
	p.awaitLikes(defaultLimit, s.Nodes(), 4)
	p.awaitFreshCounts(defaultLimit, s.Nodes())
}

// proveClockOffset reads a node's clock from the Date header of a response.
func proveClockOffset(ctx context.Context, s *runner.ScenarioContext, n *cluster.Node) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addr()+"/healthz", http.NoBody)
	require.NoError(s.T, err)
	resp, err := s.HTTP.Do(req)
	require.NoError(s.T, err)
	defer resp.Body.Close()
	date, err := http.ParseTime(resp.Header.Get("Date"))
	require.NoError(s.T, err)
	offset := time.Until(date).Round(time.Minute)
	if offset != clockOffsets[n.Name()] {
		return "", fmt.Errorf("the Date header is off by %s", offset)
	}
	return fmt.Sprint("the Date header is off by ", offset), nil
}

func configureWrongClocks(t testing.TB, cfg *cluster.Config) {
	binary := buildWithClockOffset(t)
	cfg.BinaryOf = func(node string) string {
		if clockOffsets[node] == 0 {
			return ""
		}
		return binary
	}
	cfg.EnvOf = func(node string) []string {
		if clockOffsets[node] == 0 {
			return nil
		}
		// LIKEWISE_JWT_LEEWAY keeps a node with a wrong clock from rejecting tokens as expired or not yet valid.
		return []string{"LIKEWISE_CLOCK_OFFSET=" + clockOffsets[node].String(), "LIKEWISE_JWT_LEEWAY=2h"}
	}
}

// buildWithClockOffset builds a likewise binary in which time.Now adds LIKEWISE_CLOCK_OFFSET to the system time.
// The first build recompiles the standard library and all dependencies, which takes about two minutes of CPU.
func buildWithClockOffset(t testing.TB) string {
	goroot, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	require.NoError(t, err)
	timePackage := filepath.Join(strings.TrimSpace(string(goroot)), "src", "time")
	source, err := os.ReadFile(filepath.Join(timePackage, "time.go"))
	require.NoError(t, err)
	renamed := bytes.Replace(source, []byte("\nfunc Now() "), []byte("\nfunc systemNow() "), 1)
	require.False(t, bytes.Equal(source, renamed), "time.go of this Go version has no function Now")

	dir := t.TempDir()
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{
		filepath.Join(timePackage, "time.go"):         filepath.Join(dir, "time.go"),
		filepath.Join(timePackage, "clock_offset.go"): "testdata/clock_offset.go",
	}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "time.go"), renamed, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	return testcluster.Build(t, "likewise-clock-offset", "-overlay", filepath.Join(dir, "overlay.json"))
}
