package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"likewise/deploy/local/process"
)

// run is the result of one service in one round. load.lua sets the exported fields. All times are in microseconds.
type run struct {
	Calls, Failed, Micros, P99 float64
	serverCPU, databaseCPU     float64
}

func (r run) rate() float64 { return r.Calls / r.Micros * 1e6 }

func (r run) cpuPerCall() float64 { return (r.serverCPU + r.databaseCPU) / r.Calls }

// measure sends a load to a service for the given time, and records the CPU time that the load takes.
func (b *bench) measure(ctx context.Context, t *target, l load, duration time.Duration) (run, error) {
	if t.name == "baseline" && l.kind == "signed-in" {
		l.kind = "strong" // the baseline may not know allowStaleOwnReaction
	}

	serverBefore := cpuTime(t.servers...)
	databaseBefore := cpuTime(t.database)

	var writer errgroup.Group
	if l.withWrites {
		writer.Go(func() error {
			writes, err := b.runWrk(ctx, t, load{kind: "paced", connections: 128}, duration)
			if writes.rate() < 450 {
				fmt.Fprintf(os.Stderr, "%s finished only %.0f of 500 writes a second\n", t.name, writes.rate())
			}
			return err
		})
	}

	r, err := b.runWrk(ctx, t, l, duration)
	err = errors.Join(err, writer.Wait())

	r.serverCPU = cpuTime(t.servers...) - serverBefore
	r.databaseCPU = cpuTime(t.database) - databaseBefore
	return r, err
}

// runWrk runs the load generator once. It returns an error if any call fails.
func (b *bench) runWrk(ctx context.Context, t *target, l load, duration time.Duration) (r run, err error) {
	output, err := exec.CommandContext(ctx, "wrk", "--threads", "1", "--connections", strconv.Itoa(l.connections),
		"--duration", fmt.Sprint(int(duration.Seconds())), "--timeout", "10s", "--script", filepath.Join(b.dir, "load.lua"), "http://"+t.addr,
		"--", filepath.Join(b.dir, "tokens"), l.kind, fmt.Sprint(time.Now().Nanosecond())).CombinedOutput()
	if err == nil {
		err = json.Unmarshal(output[max(0, bytes.LastIndexByte(output, '{')):], &r)
	}
	if err != nil {
		return r, fmt.Errorf("wrk: %w\n%s", err, output)
	}
	if r.Failed > 0 || r.Calls == 0 {
		return r, fmt.Errorf("%s failed %.0f of %.0f calls", t.name, r.Failed, r.Calls)
	}

	return r, nil
}

// readVideos reads at least the first count videos from each Likewise node, unless the load consists of writes.
// The other services have no cache to fill.
func readVideos(ctx context.Context, targets []*target, l load, count int) error {
	const pageSize = 100

	if !l.isPage() {
		return nil
	}

	var readers errgroup.Group
	readers.SetLimit(8)

	for first := 1; first <= count; first += pageSize {
		query := url.Values{}
		for i := range pageSize {
			query.Add("videoIds", fmt.Sprint("video-", first+i))
		}

		for _, t := range targets {
			if t.isLikewise() {
				readers.Go(func() error {
					_, err := call(ctx, http.MethodGet, t.addr+"/v1/reaction-counts:batchGet?"+query.Encode(), "", "")
					return err
				})
			}
		}
	}

	return readers.Wait()
}

// profile writes a CPU profile of a Likewise node under a load, if -profiles is set.
func (b *bench) profile(ctx context.Context, t *target, l load) error {
	if b.profiles == "" {
		return nil
	}

	loadErr := make(chan error, 1)
	go func() {
		_, err := b.measure(ctx, t, l, 10*time.Second)
		loadErr <- err
	}()

	profile, err := call(ctx, http.MethodGet, t.opsAddr+"/debug/pprof/profile?seconds=9", "", "")
	return errors.Join(err, <-loadErr, os.WriteFile(filepath.Join(b.profiles, l.name+".pprof"), profile, 0o600))
}

// cpuTime returns the microseconds of CPU time that the given processes and their children have used.
func cpuTime(pids ...int) (micros float64) {
	const microsPerTick = 10_000

	var descendants []int
	for _, pid := range pids {
		children, _ := process.ChildrenOf(pid)
		descendants = append(descendants, children...)
	}

	for _, pid := range append(descendants, pids...) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue // the child has exited, so its time is now in its parent's total
		}

		// See proc_pid_stat(5): utime, stime, cutime and cstime.
		for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))[11:15] {
			ticks, _ := strconv.ParseFloat(field, 64)
			micros += ticks * microsPerTick
		}
	}

	return micros
}

// recountLikewise fails if the counter shards of any video differ from the video's reactions.
const recountLikewise = `DO $$ BEGIN ASSERT NOT EXISTS (
	SELECT FROM (SELECT video_id, likes, dislikes FROM likewise.counter_shards
		UNION ALL SELECT video_id, -(reaction = 1)::int, -(reaction = 2)::int FROM likewise.reactions) AS terms
	GROUP BY video_id HAVING sum(likes) <> 0 OR sum(dislikes) <> 0), 'a count is wrong'; END $$`

// verify checks each service's replies to a known sequence of clicks, and compares its counts with a recount.
func (b *bench) verify(ctx context.Context) error {
	// wrk sees only the HTTP status, but Likewise reports a page's failed videos inside a reply with status 200.
	// A video counts as canceled if wrk disconnects at the end of a run.
	metrics, err := call(ctx, http.MethodGet, b.targets[0].opsAddr+"/metrics", "", "")
	if err != nil {
		return err
	}
	for _, match := range regexp.MustCompile(`batch_items_total\{code="(\w+)".*`).FindAllStringSubmatch(string(metrics), -1) {
		if match[1] != "ok" && match[1] != "canceled" {
			return fmt.Errorf("likewise failed videos of pages: %s", match[0])
		}
	}

	for _, t := range b.targets {
		if err := checkReplies(ctx, t); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}

		if t.isLikewise() {
			err = b.postgres.Exec(ctx, t.databaseName, recountLikewise)
		} else {
			_, err = call(ctx, http.MethodGet, t.addr+"/verify", "", "")
		}
		if err != nil {
			return fmt.Errorf("recount of %s: %w", t.name, err)
		}
	}

	return nil
}

// checkReplies lets three users react to a new video, with a double click and a switch. The last write's reply
// and a user's page must then show two likes and one dislike. The page must also show the user's own like.
func checkReplies(ctx context.Context, t *target) (err error) {
	const counts = `"likes":"2",\s*"dislikes":"1"`

	var reply []byte
	for i, click := range []string{"ann LIKE", "ann LIKE", "bob LIKE", "bob DISLIKE", "eve LIKE"} {
		user, reaction, _ := strings.Cut(click, " ")
		body := fmt.Sprintf(`{"reaction":%q,"idempotencyKey":"key-%d"}`, reaction, i)
		if reply, err = call(ctx, http.MethodPut, t.addr+"/v1/videos/checked/reaction", tokenOf(user), body); err != nil {
			return err
		}
	}
	if !regexp.MustCompile(counts).Match(reply) {
		return fmt.Errorf("wrong reply to a write: %s", reply)
	}

	reply, err = call(ctx, http.MethodGet, t.addr+"/v1/reaction-counts:batchGet?videoIds=checked&ownReaction=true", tokenOf("ann"), "")
	if err == nil && !regexp.MustCompile(counts+`.*"ownReaction":(1|\{"reaction":\s*"LIKE")`).Match(reply) {
		return fmt.Errorf("wrong page: %s", reply)
	}
	return err
}

// call sends one request, and returns the body of a reply with status 200. target is a URL without its scheme.
func call(ctx context.Context, method, target, token, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, method, "http://"+target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}

	resp, err := new(http.Client).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	reply, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, target, resp.Status, reply)
	}
	return reply, err
}
