package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

const (
	// pageOfVideos is how many videos one call asks for: the most that it may.
	pageOfVideos = 100
	// changedPages says that of one page in so many a video is changed, too.
	changedPages = 2
	// showers ask at the same time.
	showers = 4
)

// distinct shows a node more and more videos, each once, and looks how large it gets.
func (g *growing) distinct(ctx context.Context, at target) error {
	tokens := make([]string, showers)
	if err := g.mint(tokens); err != nil {
		return err
	}
	clients := callers(ctx, at, showers, 0)
	defer leave(clients)
	shown, last := 0, ""
	for _, n := range []int{g.cfg.Distinct / 100, g.cfg.Distinct / 10, g.cfg.Distinct} {
		if err := g.show(ctx, clients, tokens, shown, n); err != nil {
			return err
		}
		shown = n
		m, err := memoryOf(ctx, at.ops[0])
		if err != nil {
			return err
		}
		g.figures[fmt.Sprintf("node_rss_mb_at_%d_videos", n)] = m.resident
		g.figures[fmt.Sprintf("node_heap_mb_at_%d_videos", n)] = m.heap
		if last != "" {
			g.ratios[fmt.Sprintf("heap_at_%d_videos_to_%s", n, last)] = ratio(m.heap, g.figures["node_heap_mb_at_"+last+"_videos"])
		}
		last = strconv.Itoa(n)
	}
	return nil
}

// show asks for the counts of videos that were not asked for before, and changes a
// few of them.
func (g *growing) show(ctx context.Context, clients []*caller, tokens []string, from, to int) error {
	g.cfg.say("showing a node videos %s to %s", grouped(int64(from)), grouped(int64(to)))
	var showing errgroup.Group
	for i, client := range clients {
		showing.Go(func() error {
			for first := from + i*pageOfVideos; first < to; first += len(clients) * pageOfVideos {
				if err := showPage(ctx, client, tokens[i], first, min(first+pageOfVideos, to)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := showing.Wait(); err != nil {
		return err
	}
	changes := int64(0)
	for first := from; first < to; first += pageOfVideos {
		if changesPage(first) {
			changes++
		}
	}
	g.want.changes += changes
	g.want.likes += changes
	return nil
}

// changesPage says in which pages a video is changed.
func changesPage(first int) bool { return first/pageOfVideos%changedPages == 0 }

func showPage(ctx context.Context, client *caller, token string, first, end int) error {
	request := &likewisev1.BatchGetCountsRequest{}
	for n := first; n < end; n++ {
		request.VideoIds = append(request.VideoIds, distinctVideo(n))
	}
	if err := callProto(ctx, client, likewisev1connect.ReactionServiceBatchGetCountsProcedure, "", request); err != nil {
		return err
	}
	if !changesPage(first) {
		return nil
	}
	return callProto(ctx, client, likewisev1connect.ReactionServiceSetReactionProcedure, token, &likewisev1.SetReactionRequest{
		VideoId: distinctVideo(first), Reaction: likewisev1.Reaction_LIKE,
	})
}

func distinctVideo(n int) string { return fmt.Sprintf("distinct-%09d", n) }

func callProto(ctx context.Context, client *caller, procedure, token string, request proto.Message) error {
	message, err := proto.Marshal(request)
	if err != nil {
		return fmt.Errorf("encoding a request: %w", err)
	}
	_, err = client.call(ctx, procedure, token, message)
	return err
}

// memory is in megabytes: what the system counts, and the heap at which the garbage
// collector runs next, which follows from what lived at its last run.
type memory struct{ resident, heap float64 }

var errNoMemory = errors.New("the node's metrics do not say how large it is")

func memoryOf(ctx context.Context, addr string) (m memory, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return m, fmt.Errorf("asking %s for its metrics: %w", addr, err)
	}
	transport := &http.Transport{DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		return m, fmt.Errorf("asking %s for its metrics: %w", addr, err)
	}
	defer resp.Body.Close()
	const megabyte = 1 << 20
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		number, _ := strconv.ParseFloat(value, 64) // a comment is none
		switch name {
		case "process_resident_memory_bytes":
			m.resident = rounded(number / megabyte)
		case "go_memstats_next_gc_bytes":
			m.heap = rounded(number / megabyte)
		}
	}
	if m.resident == 0 || m.heap == 0 {
		return m, errNoMemory
	}
	return m, nil
}
