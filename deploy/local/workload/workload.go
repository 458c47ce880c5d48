package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// HotVideo is the name of the most popular video. The video's full ID is Config.VideoPrefix followed by this name.
const HotVideo = "hot"

// dialTimeout is much longer than a running node needs to accept a connection.
const dialTimeout = 2 * time.Second

// TokenFunc returns a bearer token for a user.
type TokenFunc func(user string) (string, error)

// Region lists the nodes that one region's clients call.
type Region struct {
	Name      string
	Addrs     []string // the nodes' API listeners, as host:port
	NodeNames []string // in the order of Addrs; the default is "eu-1", "eu-2" and so on
	OpsAddrs  []string // the nodes' admin listeners; required only with Mix.AdminToken
}

// Config describes a workload. Regions and Token are required.
//
// Each simulated client performs one action after the other. Such an action is called a step. It is either one request,
// or several concurrent Sets of the same user's reaction to the same video.
type Config struct {
	Regions []Region
	Token   TokenFunc // called once for each user
	// Seed determines each client's random choices, but not the interleaving of the clients.
	Seed uint64
	// RunID becomes part of every user's name. Use a new RunID for each workload on a database,
	// because clients and checkers assume that a user begins without reactions.
	RunID       string
	VideoPrefix string // begins every video's name

	ClientsPerRegion int           // default 48
	Rate             float64       // maximum steps per second of all clients together; zero means no limit
	Videos           int           // number of videos besides the hot video; default 200
	UsersPerClient   int           // default 20
	AttemptTimeout   time.Duration // default 5 s
	MaxAttempts      int           // for one operation; each attempt goes to the region's next node; default 5

	// HTTPClient, if not nil, returns the HTTP client for calls to a region.
	HTTPClient func(region string) *http.Client
	// BeforeSet, if not nil, runs before every attempt of a Set, including duplicates and retries. Its last two
	// arguments are the reaction that the client believes to be current, and the reaction that the Set requests. If
	// BeforeSet returns an error, the workload stops.
	BeforeSet func(video storage.VideoID, from, to storage.Reaction) error

	Mix Mix
}

// Mix adds special operations to a workload, such as conditional writes, which help to expose rare bugs. The zero Mix
// adds nothing. Each field whose name ends in Share is a fraction from 0 to 1.
type Mix struct {
	// The next five fields say how often a client picks each special action: 0.1 means one action in ten. Their sum
	// must not exceed 1.
	ContendedShare float64 // Sets and Gets of a few keys that all clients share
	ReplayShare    float64 // Sets that repeat an earlier idempotency key, sometimes with different arguments
	LikeOnlyShare  float64 // likes and count reads of videos whose likes are never undone
	CountReadShare float64 // count reads of any video
	ToggledShare   float64 // operations on the video that the admin client disables and enables

	ContendedKeys    int     // number of keys for ContendedShare
	ConditionalShare float64 // fraction of ordinary Sets that carry an expected version

	// BatchShare, TokenShare and MaxStalenessShare are fractions of count reads. They apply only to the count reads
	// that result from LikeOnlyShare and CountReadShare.
	BatchShare        float64 // reads of several videos in one request
	TokenShare        float64 // reads with the consistency token of an earlier write
	MaxStalenessShare float64 // reads with a maximum staleness

	// RecordCountReads makes the clients record count reads in the history, including the counts in replies to Sets.
	RecordCountReads bool
	// AdminToken, if not empty, is the bearer token of an admin client that disables and enables a video every second.
	AdminToken string
}

func (c Config) withDefaults() Config {
	c.ClientsPerRegion = cmp.Or(c.ClientsPerRegion, 48)
	c.Videos = cmp.Or(c.Videos, 200)
	c.UsersPerClient = cmp.Or(c.UsersPerClient, 20)
	c.AttemptTimeout = cmp.Or(c.AttemptTimeout, 5*time.Second)
	c.MaxAttempts = cmp.Or(c.MaxAttempts, 5)
	return c
}

// Workload is a set of simulated clients with their history and statistics.
type Workload struct {
	cfg       Config
	transport *http.Transport
	regions   []*region
	limiter   *rate.Limiter
	history   *History
	meter     *meter
	tokens    sync.Map     // bearer tokens by storage.UserID
	toggled   atomic.Int64 // the number of the video that the admin client disables and enables
}

// region holds the API clients for one region's nodes.
type region struct {
	name   string
	nodes  []node
	admins []likewisev1connect.AdminServiceClient
	turn   atomic.Int64 // counts operations, to spread them over the nodes round-robin
}

type node struct {
	likewisev1connect.ReactionServiceClient
	name string
}

// New returns a workload. [Workload.Run] starts the clients.
func New(cfg Config) (*Workload, error) {
	if m := cfg.Mix; m.ContendedShare+m.ReplayShare+m.LikeOnlyShare+m.CountReadShare+m.ToggledShare > 1 {
		return nil, errors.New("the shares of steps in the workload's Mix add up to more than 1")
	}

	cfg = cfg.withDefaults()
	w := &Workload{
		cfg:     cfg,
		history: NewHistory(),
		meter:   newMeter(),
		limiter: rate.NewLimiter(cmp.Or(rate.Limit(cfg.Rate), rate.Inf), max(1, int(cfg.Rate/10))),
		// The clients use HTTP/1.1. It costs less per call than HTTP/2, and a broken connection fails only one call.
		transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			MaxIdleConnsPerHost: 4 * cfg.ClientsPerRegion,
			DisableCompression:  true,
		},
	}
	for _, r := range cfg.Regions {
		w.regions = append(w.regions, w.dialRegion(r))
	}

	return w, nil
}

func (w *Workload) dialRegion(cfg Region) *region {
	client := &http.Client{Transport: w.transport}
	if w.cfg.HTTPClient != nil {
		client = w.cfg.HTTPClient(cfg.Name)
	}

	r := &region{name: cfg.Name}
	for i, addr := range cfg.Addrs {
		name := fmt.Sprintf("%s-%d", cfg.Name, i+1)
		if i < len(cfg.NodeNames) {
			name = cfg.NodeNames[i]
		}
		r.nodes = append(r.nodes, node{Dial(client, addr), name})
	}

	for _, addr := range cfg.OpsAddrs {
		r.admins = append(r.admins, likewisev1connect.NewAdminServiceClient(client, "http://"+addr))
	}
	return r
}

// Run runs the clients until ctx ends. It then lets in-flight operations finish, so that their outcomes are known.
// Errors from nodes go into the history. Run returns only the errors of Config.Token and Config.BeforeSet.
func (w *Workload) Run(ctx context.Context) error {
	defer w.transport.CloseIdleConnections()

	g, ctx := errgroup.WithContext(ctx)
	for id := range w.cfg.ClientsPerRegion * len(w.regions) {
		g.Go(func() error { return w.newClient(id).run(ctx) })
	}
	if w.cfg.Mix.AdminToken != "" {
		g.Go(func() error {
			w.toggleVideos(ctx)
			return nil
		})
	}

	return g.Wait()
}

// History returns the workload's history, which grows until Run returns.
func (w *Workload) History() *History { return w.history }

func (w *Workload) token(user storage.UserID) (string, error) {
	if token, ok := w.tokens.Load(user); ok {
		return token.(string), nil //nolint:forcetypeassert // tokens holds only strings
	}

	token, err := w.cfg.Token(string(user))
	if err != nil {
		return "", fmt.Errorf("minting a token for %q: %w", user, err)
	}

	w.tokens.Store(user, token)
	return token, nil
}
