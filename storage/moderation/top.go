package moderation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/semaphore"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	topSize       = 100 // videos in each list of a Top
	maxCachedTops = 16

	// A Top is cached for cacheFactor times the duration of its scan, up to maxCacheTime. So a small site's lists
	// are nearly live, and a client that polls a larger site keeps one connection busy for about 1 % of the time.
	cacheFactor  = 100
	maxCacheTime = time.Minute
)

var errStaleStandby = errors.New("the standby has no recent heartbeat of the primary")

// Ranker finds the most liked videos and the most active networks. It is safe for concurrent use.
type Ranker struct {
	store         *sqlstore.Store
	maxPages      int // the most pages of 10,000 counter shards that Top reads
	stepReactions int // the most reactions that Networks reads

	scanning *semaphore.Weighted // allows one call of Top at a time
	cache    map[topKey]Top      // guarded by scanning
	minAsOf  time.Time           // guarded by scanning; the time of the last request for a fresh Top
}

// NewRanker returns a Ranker. It reads the database only during a call.
func NewRanker(store *sqlstore.Store) *Ranker {
	return &Ranker{store: store, maxPages: 50, stepReactions: 50_000, scanning: semaphore.NewWeighted(1), cache: map[topKey]Top{}}
}

// topKey contains the database's identity, so that a restore invalidates the cache.
type topKey struct{ prefix, identity string }

// TopRequest selects the videos whose ids begin with Prefix.
type TopRequest struct {
	Prefix string
	// Fresh asks for counts that include all earlier writes. With asynchronous counting or on CockroachDB, the
	// result may still be older. Later calls then bypass the cache until the counts have caught up.
	Fresh bool
}

// Top lists the videos with the highest counts, without deleted videos. Callers share the lists, and must not change them.
type Top struct {
	MostLiked, MostDisliked []VideoCounts
	// AsOf is the oldest as-of of all counts that were compared.
	AsOf time.Time
	// TooLarge means that the videos have too many counter shards for one scan. The lists are then empty.
	TooLarge bool

	expires time.Time
}

// VideoCounts is the sum of one video's counter shards.
type VideoCounts struct {
	Video storage.VideoID
	storage.Tally
	State storage.VideoState
}

// Top returns the most liked and the most disliked videos. It prefers the cache, and then the follower.
func (r *Ranker) Top(ctx context.Context, req TopRequest) (Top, error) {
	if err := r.scanning.Acquire(ctx, 1); err != nil {
		return Top{}, err
	}
	defer r.scanning.Release(1)

	if req.Fresh {
		r.minAsOf = r.store.DB.Clock().Now()
		clear(r.cache)
	}

	key := topKey{req.Prefix, r.store.Identity()}
	if cached := r.cache[key]; time.Now().Before(cached.expires) && !cached.AsOf.Before(r.minAsOf) {
		return cached, nil
	}

	began := time.Now()
	top, err := r.scan(ctx, req.Prefix, r.readStandby)
	if err != nil {
		top, err = r.scan(ctx, req.Prefix, r.readSnapshot)
	}
	if err != nil {
		return Top{}, err
	}
	top.expires = time.Now().Add(min(cacheFactor*time.Since(began), maxCacheTime))

	if len(r.cache) == maxCachedTops {
		clear(r.cache)
	}
	r.cache[key] = top
	return top, nil
}

// scan ranks the videos page by page. It releases its connection after each page, so that other reads can run.
func (r *Ranker) scan(ctx context.Context, prefix string, read func(context.Context, string, string) (countsPage, error)) (Top, error) {
	var top Top
	from := prefix

	for range r.maxPages {
		page, err := read(ctx, from, highestID(prefix))
		if err != nil {
			return Top{}, err
		}

		asOf := page.asOf.Add(-r.store.DB.ClockOffset)
		top.AsOf = storage.Earlier(cmp.Or(top.AsOf, asOf), asOf)

		// One video cannot fill a page, so a page with only one video is the last page.
		last := len(page.videos) - 1
		if last == 0 {
			top.add(page.videos)
			return top, nil
		}

		// The page may end amid the shards of its last video. The next page reads that video again.
		top.add(page.videos[:last])
		from = string(page.videos[last].Video)
	}

	return Top{AsOf: top.AsOf, TooLarge: true}, nil
}

func (t *Top) add(videos []VideoCounts) {
	for _, video := range videos {
		t.MostLiked = insertRanked(t.MostLiked, video, func(v VideoCounts) int64 { return v.Likes })
		t.MostDisliked = insertRanked(t.MostDisliked, video, func(v VideoCounts) int64 { return v.Dislikes })
	}
}

// insertRanked inserts a video into a list that is ordered by falling count and then by id. It keeps topSize videos.
func insertRanked(list []VideoCounts, video VideoCounts, count func(VideoCounts) int64) []VideoCounts {
	if count(video) == 0 || video.State == storage.VideoDeleted {
		return list
	}

	place, _ := slices.BinarySearchFunc(list, video, func(a, b VideoCounts) int {
		return cmp.Or(cmp.Compare(count(b), count(a)), cmp.Compare(a.Video, b.Video))
	})
	list = slices.Insert(list, place, video)
	return list[:min(len(list), topSize)]
}

// countsPage is the result of the statement moderation_sum_shards.
type countsPage struct {
	asOf   time.Time
	videos []VideoCounts
}

func (p *countsPage) scanRow(row pgx.CollectableRow) (video VideoCounts, err error) {
	err = row.Scan(&p.asOf, &video.Video, &video.Likes, &video.Dislikes, &video.State)
	return video, err
}

// readStandby reads a page from PostgreSQL's standby. It fails if the region has no standby, or if the standby lags.
func (r *Ranker) readStandby(ctx context.Context, from, to string) (page countsPage, err error) {
	db := r.store.DB
	oldest := storage.Later(r.minAsOf, db.Clock().Now().Add(-db.MaxAge()))

	err = r.store.QueryStandby(ctx, sqldb.AppendTo(&page.videos, page.scanRow), "follow_sum_shards", from, to, oldest)
	if err == nil && len(page.videos) == 0 {
		err = errStaleStandby
	}
	return page, err
}

// readSnapshot reads a page from PostgreSQL's primary, or from CockroachDB's local replicas.
func (r *Ranker) readSnapshot(ctx context.Context, from, to string) (page countsPage, err error) {
	page.videos, err = sqldb.Collect(ctx, r.store.DB.Snapshot, page.scanRow, "moderation_sum_shards", from, to)
	return page, err
}

// highestID returns an upper bound of the ids that begin with prefix. The bound's 64 runes are longer than any id.
func highestID(prefix string) string { return prefix + strings.Repeat(string(utf8.MaxRune), 64) }
