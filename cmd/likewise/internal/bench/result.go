package bench

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"text/tabwriter"
	"time"

	"likewise/cmd/likewise/internal/cli"
)

// result is a benchmark's report. Scripts depend on its JSON names.
type result struct {
	Benchmark string `json:"benchmark"`
	Database  string `json:"database"`
	// Fsync is true if each commit waited for the disk.
	Fsync bool `json:"fsync"`

	measurement
	// Compared holds the run's other measurements, such as the naive designs.
	Compared []measurement      `json:"compared,omitempty"`
	Ratios   map[string]float64 `json:"ratios,omitempty"`
	// PeakPerSecond is the rate of the mixed workload when clients call as fast as they can.
	PeakPerSecond float64 `json:"peak_per_second,omitempty"`

	// Acknowledged and Unknown count Likewise's writes, including the warm-up. An unknown write failed but may have committed.
	Acknowledged int64 `json:"acknowledged"`
	Unknown      int64 `json:"unknown,omitempty"`
	findings

	Clients int      `json:"clients"`
	Rate    float64  `json:"rate,omitempty"`
	Videos  int      `json:"videos"`
	Regions []string `json:"regions,omitempty"`
	Nodes   int      `json:"nodes,omitempty"`
	CPUs    int      `json:"cpus"`
	Runs    int      `json:"runs"`
	// Spread holds the range of the main figures, if there were several runs.
	Spread map[string]spread `json:"spread,omitempty"`
}

// measurement holds the reported figures of one job.
type measurement struct {
	Name             string  `json:"name"`
	ChangesPerSecond float64 `json:"changes_per_second,omitempty"`
	ReadsPerSecond   float64 `json:"reads_per_second,omitempty"`
	Seconds          float64 `json:"seconds"`
	Refused          int64   `json:"refused"`
	Unsent           int64   `json:"unsent,omitempty"`
	// Connections is the size of a naive design's connection pool.
	Connections int `json:"connections,omitempty"`

	P50  float64 `json:"p50_ms"`
	P90  float64 `json:"p90_ms"`
	P99  float64 `json:"p99_ms"`
	P999 float64 `json:"p999_ms"`
	Max  float64 `json:"max_ms"`

	GeneratorCPU float64 `json:"generator_cpu_us_per_call,omitempty"`
	ServerCPU    float64 `json:"server_cpu_us_per_call,omitempty"`
	DatabaseCPU  float64 `json:"database_cpu_us_per_call,omitempty"`
}

type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

// asWrites returns the measurement of a job that writes.
func (s sample) asWrites() measurement {
	m := s.measurement()
	m.ChangesPerSecond = round(s.PerSecond())
	return m
}

// asReads returns the measurement of a job that reads.
func (s sample) asReads() measurement {
	m := s.measurement()
	m.ReadsPerSecond = round(s.PerSecond())
	return m
}

func (s sample) measurement() measurement {
	milliseconds := func(d time.Duration) float64 { return round(d.Seconds() * 1e3) }
	microsecondsPerCall := func(seconds float64) float64 { return ratio(seconds*1e6, float64(s.calls)) }
	return measurement{
		Name: s.name, Seconds: round(s.Elapsed.Seconds()), Refused: s.Refused, Unsent: s.Unsent,
		P50:          milliseconds(s.Latency.P50),
		P90:          milliseconds(s.Latency.P90),
		P99:          milliseconds(s.Latency.P99),
		P999:         milliseconds(s.Latency.P999),
		Max:          milliseconds(s.Latency.Max),
		GeneratorCPU: microsecondsPerCall(s.cpu.generator),
		ServerCPU:    microsecondsPerCall(s.cpu.server),
		DatabaseCPU:  microsecondsPerCall(s.cpu.database),
	}
}

func (m measurement) perSecond() float64 { return m.ChangesPerSecond + m.ReadsPerSecond }

// summarize returns the run with the median throughput, together with the median ratios and the findings of all runs.
func summarize(runs []result) result {
	byThroughput := func(a, b result) int { return cmp.Compare(a.perSecond(), b.perSecond()) }
	summary := slices.SortedFunc(slices.Values(runs), byThroughput)[(len(runs)-1)/2]
	summary.Runs = len(runs)
	if len(runs) == 1 {
		return summary
	}
	summary.findings = findings{}
	for _, r := range runs {
		summary.Drift += r.Drift
		summary.Lost += r.Lost
		summary.Details = append(summary.Details, r.Details...)
	}
	summary.Spread = map[string]spread{
		"per_second": spreadOf(runs, result.perSecond),
		"p50_ms":     spreadOf(runs, func(r result) float64 { return r.P50 }),
		"p99_ms":     spreadOf(runs, func(r result) float64 { return r.P99 }),
	}
	summary.Ratios = make(map[string]float64)
	for name := range runs[0].Ratios {
		summary.Spread[name] = spreadOf(runs, func(r result) float64 { return r.Ratios[name] })
		summary.Ratios[name] = summary.Spread[name].Median
	}
	return summary
}

func spreadOf(runs []result, figure func(result) float64) spread {
	var values []float64
	for _, r := range runs {
		values = append(values, figure(r))
	}
	slices.Sort(values)
	n := len(values)
	return spread{Median: round((values[n/2] + values[(n-1)/2]) / 2), Min: values[0], Max: values[n-1]}
}

// countsError returns an error with exit status 1 if a check of the counts failed.
func (r result) countsError() error {
	if r.Drift == 0 && r.Lost == 0 {
		return nil
	}
	return cli.WithStatus(cli.StatusRefused, fmt.Errorf("the counts are wrong: drift %d, lost %d", r.Drift, r.Lost))
}

func (r result) print(w io.Writer) error {
	durability := "every commit waits for the disk"
	if !r.Fsync {
		durability = "NOT DURABLE: commits do not wait for the disk"
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\n%s on %s, %d CPUs, %s\n\n", r.Benchmark, r.Database, r.CPUs, durability)
	fmt.Fprintln(table, "\tcalls/s\tp50 ms\tp99 ms\trefused\tunsent\tCPU µs/call: generator\tnodes\tdatabase")
	for _, m := range append([]measurement{r.measurement}, r.Compared...) {
		fmt.Fprintf(table, "%s\t%s\t%.2f\t%.2f\t%d\t%d\t%.1f\t%.1f\t%.1f\n",
			m.Name, cli.WithCommas(int64(m.perSecond())), m.P50, m.P99, m.Refused, m.Unsent, m.GeneratorCPU, m.ServerCPU, m.DatabaseCPU)
	}
	fmt.Fprintln(table)
	for _, name := range slices.Sorted(maps.Keys(r.Ratios)) {
		fmt.Fprintf(table, "%s\t%.2f\n", name, r.Ratios[name])
	}
	if r.PeakPerSecond > 0 {
		fmt.Fprintf(table, "peak\t%s calls/s\n", cli.WithCommas(int64(r.PeakPerSecond)))
	}
	if rates, ok := r.Spread["per_second"]; ok {
		fmt.Fprintf(table, "%d runs\t%s to %s calls/s\n", r.Runs, cli.WithCommas(int64(rates.Min)), cli.WithCommas(int64(rates.Max)))
	}
	fmt.Fprintf(table, "writes\t%s acknowledged, %d with unknown outcome, %d lost, drift %d\n", cli.WithCommas(r.Acknowledged), r.Unknown, r.Lost, r.Drift)
	for _, detail := range r.Details {
		fmt.Fprintf(table, "WRONG\t%s\n", detail)
	}
	return table.Flush()
}

// round rounds to three decimals.
func round(f float64) float64 { return math.Round(f*1000) / 1000 }

// ratio returns a/b, or zero if b is zero.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return round(a / b)
}
