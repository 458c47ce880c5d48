package demo

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/cockroach"
	"likewise/deploy/local/postgres"
)

// database is a server of either kind.
type database interface {
	Describe() string
	URL(database string) string
	CreateDatabase(ctx context.Context, name string) error
	DropDatabase(ctx context.Context, name string) error
	Close(ctx context.Context) error
}

// keptDatabase is the database of a demo with a server of its own.
const keptDatabase = "likewise"

// startDatabase finds or starts the server, and makes a database on it.
func (s *stage) startDatabase(ctx context.Context) error {
	if err := s.startServer(ctx); err != nil {
		return &DatabaseError{err}
	}
	s.cfg.say("%s", s.server.Describe())
	name := keptDatabase
	if s.cfg.Postgres.URL != "" { // somebody else's server: take nothing but a database of our own
		name = "likewise_demo_" + strconv.FormatInt(time.Now().UnixMilli(), 36)
		s.dropped = name
	}
	s.databaseURL = s.server.URL(name)
	s.urlOf = func(string) string { return s.databaseURL }
	if s.cockroach != nil {
		s.urlOf = func(region string) string { return s.cockroach.URLOf(region, name) }
	}
	// Standbys first: what is made later comes to them by the log, and need not be
	// on the primary's disk before they can be copied from it.
	if err := s.startStandbys(ctx); err != nil {
		return err
	}
	return s.server.CreateDatabase(ctx, name)
}

// startServer assigns what it started to interfaces only if there is something.
func (s *stage) startServer(ctx context.Context) (err error) {
	say := func(line string) { s.cfg.say("%s", line) }
	if s.cfg.Cockroach != nil {
		o := *s.cfg.Cockroach
		o.Progress = say
		if s.cockroach, err = cockroach.Start(ctx, o); err == nil {
			s.server = s.cockroach
		}
		return err
	}
	o := s.cfg.Postgres
	o.Progress = say
	if s.postgres, err = postgres.Start(ctx, o); err == nil {
		s.server = s.postgres
	}
	return err
}

// startStandbys gives each region but the first, which has the primary, a copy
// of the database to read counts from. CockroachDB has copies everywhere by
// itself, and a server that was given has those that it has.
func (s *stage) startStandbys(ctx context.Context) error {
	further := s.cfg.Regions[1:]
	if s.postgres == nil || s.cfg.Postgres.URL != "" || len(further) == 0 {
		return nil
	}
	s.cfg.say("starting a standby in %s", strings.Join(further, ", "))
	var mu sync.Mutex
	g, starting := errgroup.WithContext(ctx)
	for _, region := range further {
		g.Go(func() error {
			standby, err := s.postgres.Standby(starting, postgres.StandbyOptions{Name: region})
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			s.standbys[region] = standby
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return &DatabaseError{err}
	}
	return nil
}

// replicaURL returns the URL of a region's standby, or "" if the region has none.
func (s *stage) replicaURL(region string) string {
	if standby := s.standbys[region]; standby != nil {
		return standby.URL(keptDatabase)
	}
	return ""
}

// describe names what the demo ran on, in words.
func (s *stage) describe() string {
	if len(s.standbys) == 0 {
		return s.server.Describe()
	}
	return fmt.Sprintf("%s, standbys in the other regions: %d", s.server.Describe(), len(s.standbys))
}
