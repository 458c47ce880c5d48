package demo

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"text/tabwriter"
	"time"

	"likewise/cmd/likewise/internal/cli"
)

// result is the demo's final report. Scripts depend on its JSON names.
type result struct {
	Database string `json:"database"`
	Regions  int    `json:"regions"`
	Nodes    int    `json:"nodes"`

	// Acknowledged counts the successful writes. It is the sum of Changed, which counts each change once, and Unchanged.
	Acknowledged int `json:"acknowledged"`
	Changed      int `json:"changed"`
	Unchanged    int `json:"unchanged"`
	// Failed counts the writes that certainly had no effect. Unknown counts the writes that may have had an effect.
	Failed  int `json:"failed"`
	Unknown int `json:"unknown"`
	// Forwarded counts the calls that a node forwarded successfully. A restarted node counts from zero again.
	Forwarded int64 `json:"forwarded"`

	SetP50    float64 `json:"set_p50_ms"`
	SetP99    float64 `json:"set_p99_ms"`
	CountsP99 float64 `json:"counts_p99_ms"`

	// Freshness and Sources have the prober's measurements, by the region that served the counts.
	Freshness map[string]freshness `json:"freshness_p99_ms"`
	Sources   map[string]sources   `json:"counts_sources"`

	ProjectionLag projectionLag `json:"projection_lag"`

	VideosChecked int `json:"videos_checked"`
	// VideosDeleted counts the videos that an administrator has deleted. The check skips these videos.
	VideosDeleted int `json:"videos_deleted"`
	// Drift is the sum of |served count − recount| over all videos and nodes, for likes and dislikes.
	Drift int64 `json:"drift"`
	// Repairs counts the repaired counter shards, up to 1,000. It is 0 unless counts were changed by hand.
	Repairs int `json:"repairs"`
	// Lost counts the reactions that differ from their last acknowledged write.
	Lost int `json:"lost"`
	// BlindOffBy and ReadThenWriteOffBy are the sum of |naive count − recount| over the workload's videos.
	BlindOffBy         int64 `json:"blind_counter_off_by"`
	ReadThenWriteOffBy int64 `json:"read_then_write_off_by"`

	// NaiveEvents is the number of events that each naive counter received.
	NaiveEvents int64 `json:"naive_events"`
	// FirstCallSeconds is the time from the demo's start until the nodes were ready.
	FirstCallSeconds float64 `json:"first_call_s"`
	DurationSeconds  float64 `json:"duration_s"`
	RTT              float64 `json:"rtt_ms"`
	Seed             uint64  `json:"seed"`

	// Details describes the first lost reactions and wrong counts.
	Details []string `json:"details,omitempty"`
}

// err returns an error if a count is wrong or a reaction is lost.
func (r result) err() error {
	if r.Drift == 0 && r.Lost == 0 {
		return nil
	}
	return fmt.Errorf("the check failed: drift is %d, and %d reactions are lost", r.Drift, r.Lost)
}

// writeText writes the result as tables.
func (r result) writeText(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "\nResults of %.0f s on %s:\n\n", r.DurationSeconds, r.Database)
	r.writeTraffic(w)

	fmt.Fprintf(w, "\n  Counter\toff by\tover %s videos\n", cli.WithCommas(r.VideosChecked))
	fmt.Fprintf(w, "  Likewise\t%s\tdifference between each node's counts and a recount of the reactions\n", cli.WithCommas(r.Drift))
	fmt.Fprintf(w, "  likes = likes + 1\t%s\treceived %s events, including duplicates and retries\n",
		cli.WithCommas(r.BlindOffBy), cli.WithCommas(r.NaiveEvents))
	fmt.Fprintf(w, "  read, add, write\t%s\treceived the same events\n", cli.WithCommas(r.ReadThenWriteOffBy))

	r.writeFreshness(w)
	for _, line := range r.Details {
		fmt.Fprintf(w, "  WRONG: %s\n", line)
	}

	return w.Flush()
}

func (r result) writeTraffic(w io.Writer) {
	fmt.Fprintf(w, "  acknowledged\t%s\t%s changed a reaction, %s changed nothing\n",
		cli.WithCommas(r.Acknowledged), cli.WithCommas(r.Changed), cli.WithCommas(r.Unchanged))
	fmt.Fprintf(w, "  not acknowledged\t%s\t%s had no effect, %s have an unknown outcome\n",
		cli.WithCommas(r.Failed+r.Unknown), cli.WithCommas(r.Failed), cli.WithCommas(r.Unknown))
	if r.Unknown > 0 {
		fmt.Fprintf(w, "  \t\tunknown: no reply in time; the write was applied once or not at all\n")
	}

	fmt.Fprintf(w, "  forwarded\t%s\tcalls from one node to another node\n", cli.WithCommas(r.Forwarded))
	fmt.Fprintf(w, "  latency\t%.1f ms\tmedian of writes; p99 of writes: %.1f ms; p99 of count reads: %.1f ms\n",
		r.SetP50, r.SetP99, r.CountsP99)
	fmt.Fprintf(w, "  lost\t%s\treactions that differ from their last acknowledged write\n", cli.WithCommas(r.Lost))

	if lag := r.ProjectionLag; lag.Seconds > 0 {
		fmt.Fprintf(w, "  projection lag\t%.2f s\tat most, and at most %s changes on one node\n", lag.Seconds, cli.WithCommas(lag.Changes))
	}
	if r.Repairs > 0 {
		fmt.Fprintf(w, "  REPAIRED\t%s\tcounter shards were wrong; unless you changed rows by hand, that is a bug\n", cli.WithCommas(r.Repairs))
	}
	if r.VideosDeleted > 0 {
		fmt.Fprintf(w, "  deleted\t%s\tvideos were deleted by an administrator, and were not checked\n", cli.WithCommas(r.VideosDeleted))
	}
}

func (r result) writeFreshness(w io.Writer) {
	if len(r.Freshness) == 0 {
		return
	}

	fmt.Fprintf(w, "\n  Counts in\tp99 delay of a local write\tof a remote write\treads from the follower\tfrom the primary\n")
	for _, region := range slices.Sorted(maps.Keys(r.Freshness)) {
		delay := r.Freshness[region]
		reads := r.Sources[region]
		fmt.Fprintf(w, "  %s\t%s\t%s\t%s\t%s\n",
			region, formatDelay(delay.SameRegion), formatDelay(delay.OtherRegions), cli.WithCommas(reads.Follower), cli.WithCommas(reads.Primary))
	}
}

// formatDelay returns "-" for a delay that was not measured.
func formatDelay(ms float64) string {
	if ms == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f ms", ms)
}

func milliseconds(d time.Duration) float64 { return roundToHundredths(d.Seconds() * 1000) }

func seconds(d time.Duration) float64 { return roundToHundredths(d.Seconds()) }

func roundToHundredths(f float64) float64 { return math.Round(f*100) / 100 }
