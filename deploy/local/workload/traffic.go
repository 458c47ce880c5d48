package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	likewisev1 "likewise/proto/likewise/v1"
)

// HotVideo is the video that gets Config.HotShare of all steps.
const HotVideo = "hot"

// Region is where clients come from.
type Region struct {
	Name string
	// Addrs are the front doors of the region's nodes, as host:port.
	Addrs []string
	// Doors are their names. Default: the region's, a dash and a number, from 1 on.
	Doors []string
	// OpsAddrs are the nodes' listeners for operators. More.AdminToken requires them.
	OpsAddrs []string
}

// Attempt is a Set as an application would tell it to a counter of its own:
// what the user's device believes the reaction was, and what it is now.
type Attempt struct {
	Video, User string
	From, To    likewisev1.Reaction
}

// Observer sees every attempt right before it is sent: each copy of a
// duplicate and each retry is an attempt of its own. It may block, which holds
// up the client that sends; its error ends the traffic.
type Observer interface {
	Attempt(context.Context, Attempt) error
}

// Config says how much traffic there is, and of what kind.
type Config struct {
	// Seed decides everything that chance decides in a client's plan. The
	// interleaving of clients is not under its control.
	Seed uint64
	// Run becomes part of every user's name. Give each run on the same database
	// another one: a client believes at first that its users have no reactions.
	Run string
	// Regions are where clients run, at least one.
	Regions []Region
	// Token mints the users' tokens; it is called once for each user.
	Token TokenFunc
	// Observer sees attempts. Nil: nobody does.
	Observer Observer

	// ClientsPerRegion is how many steps run at once from one region.
	// Zero: 48.
	ClientsPerRegion int
	// Rate bounds the steps per second of all clients together.
	// Zero: as fast as answers come.
	Rate float64
	// Videos is how many videos there are beside the hot one. Zero: 200.
	Videos int
	// UsersPerClient is how many users act through one client. Zero: 20.
	UsersPerClient int
	// HotShare is the share of steps on the hot video, from 0 to 1. Zero: 0.3.
	HotShare float64
	// AttemptTimeout bounds one attempt. Zero: 5 s.
	AttemptTimeout time.Duration
	// MaxAttempts bounds the attempts of one operation, each of which goes to the
	// region's next front door. Zero: 5.
	MaxAttempts int

	// Client returns the HTTP client of a region's people. Nil: they share one.
	Client func(region string) *http.Client
	// Prefix begins every video's name.
	Prefix string
	// More is what happens beside all that. Zero: nothing.
	More More
}

// More is what people do in addition where everything is to be checked. Shares
// are from 0 to 1, and zero is none. What is random about it does not change what
// people do without.
type More struct {
	// Hammered is how many reactions clients of all regions fight over, each of
	// one user to one video, and HammerShare the share of steps in which they do.
	Hammered    int
	HammerShare float64
	// Conditions is the share of single Sets that expect a version: mostly the
	// one that the client was told last.
	Conditions float64
	// Repeats is the share of steps that send an earlier idempotency key again,
	// now and then for another request, which must be refused.
	Repeats float64
	// LedgerShare is the share of steps in which somebody likes a video once and
	// for good, or looks at its counts. There are LedgerVideos of those; zero: 8.
	LedgerShare  float64
	LedgerVideos int
	// Looks records the counts that are shown, by themselves and beside the
	// replies to Sets. See [History.Looks].
	Looks bool
	// LookShare is the share of steps that look at counts, in addition.
	LookShare float64
	// Batches, Tokens and Ages are the shares of looks at several videos at once,
	// with the token of a write of before, be it of another region, and with a
	// greatest age.
	Batches, Tokens, Ages float64
	// AdminToken is the bearer token of an administrator, who disables and enables
	// videos for as long as the traffic runs. Empty: there is none.
	AdminToken string
	// ShutShare is the share of steps on the videos that he disables and enables,
	// and ShutPause how long he leaves one as it is; zero: 1 s.
	ShutShare float64
	ShutPause time.Duration
}

func (c Config) withDefaults() Config {
	c.ClientsPerRegion = cmp.Or(c.ClientsPerRegion, 48)
	c.Videos = cmp.Or(c.Videos, 200)
	c.UsersPerClient = cmp.Or(c.UsersPerClient, 20)
	c.HotShare = cmp.Or(c.HotShare, 0.3)
	c.AttemptTimeout = cmp.Or(c.AttemptTimeout, 5*time.Second)
	c.MaxAttempts = cmp.Or(c.MaxAttempts, 5)
	c.More.LedgerVideos = cmp.Or(c.More.LedgerVideos, 8)
	c.More.ShutPause = cmp.Or(c.More.ShutPause, time.Second)
	return c
}

// Validate reports every field that cannot be used.
func (c Config) Validate() error {
	var errs []error
	if len(c.Regions) == 0 {
		errs = append(errs, errors.New("Regions: at least one is needed"))
	}
	for _, r := range c.Regions {
		if len(r.Addrs) == 0 {
			errs = append(errs, fmt.Errorf("Regions: %q has no address", r.Name))
		}
		if c.More.AdminToken != "" && len(r.OpsAddrs) == 0 {
			errs = append(errs, fmt.Errorf("Regions: %q has no OpsAddrs, which More.AdminToken requires", r.Name))
		}
	}
	if c.Token == nil {
		errs = append(errs, errors.New("Token: a function is needed"))
	}
	if c.ClientsPerRegion < 0 || c.Videos < 0 || c.UsersPerClient < 0 || c.MaxAttempts < 0 {
		errs = append(errs, errors.New("ClientsPerRegion, Videos, UsersPerClient, MaxAttempts: must not be negative"))
	}
	if c.HotShare < 0 || c.HotShare > 1 {
		errs = append(errs, fmt.Errorf("HotShare: %v is not between 0 and 1", c.HotShare))
	}
	if c.Rate < 0 || c.AttemptTimeout < 0 {
		errs = append(errs, errors.New("Rate, AttemptTimeout: must not be negative"))
	}
	return errors.Join(append(errs, c.More.validate())...)
}

func (m More) validate() error {
	var errs []error
	for _, s := range []struct {
		name  string
		share float64
	}{
		{"HammerShare", m.HammerShare},
		{"Conditions", m.Conditions},
		{"Repeats", m.Repeats},
		{"LedgerShare", m.LedgerShare},
		{"LookShare", m.LookShare},
		{"Batches", m.Batches},
		{"Tokens", m.Tokens},
		{"Ages", m.Ages},
		{"ShutShare", m.ShutShare},
	} {
		if s.share < 0 || s.share > 1 {
			errs = append(errs, fmt.Errorf("More.%s: %v is not between 0 and 1", s.name, s.share))
		}
	}
	if sum := m.HammerShare + m.Repeats + m.LedgerShare + m.LookShare + m.ShutShare; sum > 1 {
		errs = append(errs, fmt.Errorf("More: HammerShare, Repeats, LedgerShare, LookShare and ShutShare add up to %.2f, and must not to more than 1", sum))
	}
	if m.Hammered < 0 || m.LedgerVideos < 0 || m.ShutPause < 0 {
		errs = append(errs, errors.New("More: Hammered, LedgerVideos and ShutPause must not be negative"))
	}
	return errors.Join(errs...)
}

// Traffic is a set of clients, their history and their figures.
type Traffic struct {
	cfg       Config
	transport *http.Transport
	regions   []*doors
	limit     *rate.Limiter
	history   *History
	meter     *meter
	admin     *admin
}

// New checks cfg and prepares the clients. It starts nothing.
func New(cfg Config) (*Traffic, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("traffic: %w", err)
	}
	cfg = cfg.withDefaults()
	t := &Traffic{
		cfg:       cfg,
		transport: newTransport(cfg.ClientsPerRegion),
		limit:     newLimit(cfg.Rate),
		history:   NewHistory(),
		meter:     newMeter(),
	}
	t.admin = &admin{Traffic: t}
	tokens := newTokens(cfg.Token)
	for _, region := range cfg.Regions {
		client := &http.Client{Transport: t.transport}
		if cfg.Client != nil {
			client = cfg.Client(region.Name)
		}
		t.regions = append(t.regions, newDoors(region, client, tokens))
	}
	return t, nil
}

func newLimit(perSecond float64) *rate.Limiter {
	if perSecond == 0 {
		return rate.NewLimiter(rate.Inf, 1)
	}
	return rate.NewLimiter(rate.Limit(perSecond), max(1, int(perSecond/10)))
}

// Run makes traffic until ctx ends. It returns after the last operation of
// every client is over: those are finished, not cut off, so that their outcomes
// are known. A cancelled ctx is a clean end: nil.
func (t *Traffic) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range t.cfg.ClientsPerRegion * len(t.regions) {
		c := t.newClient(i)
		g.Go(func() error { return c.run(ctx) })
	}
	if t.cfg.More.AdminToken != "" {
		g.Go(func() error {
			t.admin.run(ctx)
			return nil
		})
	}
	return g.Wait()
}

// Close lets go of idle connections.
func (t *Traffic) Close() { t.transport.CloseIdleConnections() }

// History is what happened so far. It grows while Run runs.
func (t *Traffic) History() *History { return t.history }

// Figures are what was measured so far.
func (t *Traffic) Figures() Figures { return t.meter.figures() }

// Recent are the figures since Recent was last called, for one caller who
// watches.
func (t *Traffic) Recent() Figures { return t.meter.sinceLast() }
