package countcache

import (
	"cmp"
	"fmt"
	"time"

	"github.com/creasty/defaults"
)

// Config configures a Cache. A field that is zero takes its default.
type Config struct {
	Videos int `name:"counts-videos" default:"100000" max:"1000000000" placeholder:"N" group:"Counts:" help:"Cache the counts of at most this many videos."`

	// MaxAge is the maximum staleness of a call that is not strict. Default 2 s, which suits
	// PostgreSQL; see sqldb.DB.MaxAge.
	MaxAge time.Duration `name:"counts-max-age" placeholder:"DURATION" group:"Counts:" help:"Serve cached counts up to this age, unless the client sets an age. Default: 2s on PostgreSQL, 6s on CockroachDB."`

	// MaxStale is the maximum age of the counts that a call returns when no source has fresh counts. It does not
	// apply to strict calls.
	MaxStale time.Duration `name:"counts-max-stale" default:"60s" placeholder:"DURATION" group:"Counts:" help:"Serve cached counts up to this age while the database is down."`

	// LoadTimeout limits one query on the primary. A query on the follower gets half of this
	// time.
	LoadTimeout time.Duration `kong:"-" default:"2s"`

	// ReplyTimeout limits how long the reply to a write waits for counts.
	ReplyTimeout time.Duration `kong:"-" default:"250ms"`
}

func (c Config) withDefaults() Config {
	defaults.MustSet(&c)
	c.MaxAge = cmp.Or(c.MaxAge, 2*time.Second)
	return c
}

// Validate returns an error if the settings contradict each other.
func (c Config) Validate() error {
	c = c.withDefaults()
	if c.MaxStale < c.MaxAge {
		return fmt.Errorf("--counts-max-stale: want at least --counts-max-age (%s), have %s", c.MaxAge, c.MaxStale)
	}

	return nil
}
