package countcache

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// maxVideos is the upper limit of Config.Videos.
const maxVideos = 1_000_000_000

// Config configures a Cache. A field that is zero takes its default.
type Config struct {
	// Videos is the maximum number of cached videos. Default 100,000.
	Videos int
	// RefreshAfter is the time after which a video's cached counts are due for a refresh. A cache hit then
	// reloads them in the background. The cache varies this time randomly by ± 10 %. Default 300 ms.
	RefreshAfter time.Duration
	// MaxAge is the maximum staleness of a call that is not strict. Default 2 s, which suits
	// PostgreSQL; see sqlstore.Store.MaxAge.
	MaxAge time.Duration
	// MaxStale is the maximum age of the counts that a call returns when no source has fresh counts. It does not
	// apply to strict calls. Default 60 s.
	MaxStale time.Duration
	// LoadTimeout limits one query on the primary. A query on the follower gets half of this
	// time. Default 2 s.
	LoadTimeout time.Duration
	// ReplyTimeout limits how long the reply to a write waits for counts. Default 250 ms.
	ReplyTimeout time.Duration
}

func (c Config) withDefaults() Config {
	c.Videos = cmp.Or(c.Videos, 100_000)
	c.RefreshAfter = cmp.Or(c.RefreshAfter, 300*time.Millisecond)
	c.MaxAge = cmp.Or(c.MaxAge, 2*time.Second)
	c.MaxStale = cmp.Or(c.MaxStale, 60*time.Second)
	c.LoadTimeout = cmp.Or(c.LoadTimeout, 2*time.Second)
	c.ReplyTimeout = cmp.Or(c.ReplyTimeout, 250*time.Millisecond)
	return c
}

// Validate returns an error that names each invalid setting by its flag, or else by its field.
func (c Config) Validate() error {
	c = c.withDefaults()
	var videosErr, maxStaleErr error
	if c.Videos < 1 || c.Videos > maxVideos {
		videosErr = fmt.Errorf("--counts-videos: want 1 to %d, have %d", maxVideos, c.Videos)
	}
	if c.MaxStale < c.MaxAge {
		maxStaleErr = fmt.Errorf("--counts-max-stale: want at least --counts-max-age (%s), have %s", c.MaxAge, c.MaxStale)
	}
	return errors.Join(
		videosErr,
		positive("--counts-refresh", c.RefreshAfter),
		positive("--counts-max-age", c.MaxAge),
		maxStaleErr,
		positive("Counts.LoadTimeout", c.LoadTimeout),
		positive("Counts.ReplyTimeout", c.ReplyTimeout),
	)
}

func positive[T int | time.Duration](field string, value T) error {
	if value > 0 {
		return nil
	}
	return fmt.Errorf("%s: want more than 0, have %v", field, value)
}
