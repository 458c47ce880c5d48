package capacity

import (
	"cmp"
	"math"
	"time"

	"likewise/storage"
)

// Measurements on PostgreSQL, from BENCHMARKS.md. The flags can replace the three rates.
const (
	measuredChangesPerCore   = 4_200  // 239 µs of a node's CPU time for a SetReaction over REST
	measuredReadsPerCore     = 8_900  // 112 µs of a node's CPU time for a GetCounts over REST
	measuredDBChangesPerCore = 10_500 // the commit path alone: 21,100 changes a second on two cores
)

// Assumptions. The report lists them for the operator.
const (
	utilization      = 0.5 // the busy share of a core at peak; the rest absorbs the loss of a node or region
	minNodes         = 2   // in each region, so that one node serves while the other restarts
	newReactionShare = 0.5 // of all changes; the other changes switch or undo a reaction
	changeLogDays    = 7   // serve's default --changes-retention

	transactionTime = 2200 * time.Microsecond // one write transaction, without its quorum
	zoneQuorum      = 2 * time.Millisecond
)

// The count cache. deploy/docs/regions.md has its limits, and the measurements on PostgreSQL.
const (
	pollInterval     = 250 * time.Millisecond
	cacheLifetime    = 900 * time.Millisecond // a cached count expires after this time, unless a poll renews it
	maxPolledChanges = 5000                   // above this many changes a second, nodes stop reading the changes

	// The database's CPU time, in seconds. A node spends under 1 % of a core on its polls, which the estimate omits.
	secondsPerPoll         = 760e-6
	secondsPerPolledChange = 9.6e-6
)

// Limits of Likewise and PostgreSQL.
const (
	hotThreshold     = 0.5        // concurrent writes of a video at one node, from which each slot gets a counter shard
	maxBatch         = 512        // writes in one transaction
	maxTableBytes    = 8192 << 32 // PostgreSQL's limit for one table, without its indexes
	reactionRowBytes = 116        // on PostgreSQL, without indexes
)

// estimate is the result of the formulas. The flag --json prints it.
type estimate struct {
	PeakChanges      float64  `json:"peak_changes_per_second"`
	PeakReads        float64  `json:"peak_reads_per_second"`
	HotVideoChanges  float64  `json:"hot_video_changes_per_second"`
	HotVideoShards   int      `json:"hot_video_counter_shards"`
	Nodes            []int    `json:"nodes_by_region"`          // on PostgreSQL, the first region has the primary
	DatabaseCores    int      `json:"database_cores,omitempty"` // for writes; 0 if no rate is known
	PollCores        float64  `json:"poll_database_cores"`      // database cores for the polls of all nodes
	CountsExpire     bool     `json:"counts_expire_at_peak"`
	Reactions        float64  `json:"reaction_rows"`
	DataBytes        float64  `json:"data_bytes"`
	DiskBytes        float64  `json:"disk_bytes"` // DataBytes times the replication factor
	WriteLatencyMS   int64    `json:"write_latency_ms"`
	CountStalenessMS int64    `json:"count_staleness_ms"`
	Measured         []string `json:"measured"`
	Assumed          []string `json:"assumed"`
	Warnings         []string `json:"warnings"`
}

// database holds the inputs of the formulas that depend on the database and on its survival goal.
type database struct {
	name           string
	homeRegions    int           // the regions that commit writes
	replication    int           // the servers that store each row
	batchInterval  time.Duration // from one write transaction of a slot to the next, at peak
	followerLag    time.Duration // in the region where the lag is longest
	changesPerCore quantity      // 0 if unknown

	// The sizes of rows, with their index entries. Video ids have 11 bytes. User ids and idempotency keys have 36.
	reactionBytes, changeBytes, idempotencyBytes float64
}

// postgres describes one primary, and a standby in each other region.
func (c *Command) postgres() database {
	db := database{
		name:             "PostgreSQL",
		homeRegions:      1,
		replication:      c.RegionCount,
		changesPerCore:   measuredDBChangesPerCore,
		batchInterval:    time.Duration(float64(transactionTime) / (1 - utilization)), // includes the wait for a busy core
		reactionBytes:    337,
		changeBytes:      180,
		idempotencyBytes: 377,
	}

	if c.RegionCount > 1 {
		db.followerLag = 400*time.Millisecond + c.RTT/2 // two intervals of the heartbeat, and the way from the primary
	}

	return db
}

// cockroach describes CockroachDB from its documentation. Every region stores each row at least once.
// A write transaction needs one quorum to commit, and a second quorum to release the slot's lock.
func (c *Command) cockroach() database {
	db := database{
		name:             "CockroachDB with --survive zone",
		homeRegions:      c.RegionCount,
		followerLag:      4200 * time.Millisecond, // follower_read_timestamp()
		replication:      3 + (c.RegionCount - 1), // three voting replicas in the home region
		batchInterval:    transactionTime + 2*zoneQuorum,
		reactionBytes:    194,
		changeBytes:      126,
		idempotencyBytes: 176,
	}

	if c.survivesRegion() {
		db.name = "CockroachDB with --survive region"
		db.replication = max(5, 2+(c.RegionCount-1)) // five voting replicas, two of them in the home region
		db.batchInterval = transactionTime + 2*max(c.RTT, zoneQuorum)
	}

	return db
}

func (c *Command) estimate(db database) estimate {
	e := estimate{PeakChanges: c.peak(c.ChangesPerDay), PeakReads: c.peak(c.ReadsPerDay), Nodes: c.nodes(db), Warnings: []string{}}
	if rate := cmp.Or(c.DBChangesPerCore, db.changesPerCore); rate > 0 {
		e.DatabaseCores = int(math.Ceil(e.PeakChanges / float64(rate) / utilization))
	}

	// A video has one counter shard in each home region. Once its writes overlap, it has one in each slot.
	e.HotVideoChanges = e.PeakChanges * c.HotShare
	e.HotVideoShards = db.homeRegions
	if e.HotVideoChanges/float64(db.homeRegions*e.Nodes[0])*db.batchInterval.Seconds() >= hotThreshold {
		e.HotVideoShards = storage.Slots
	}

	// The idempotency records of one day are stored, which is serve's default.
	e.Reactions = float64(c.ChangesPerDay) * newReactionShare * 365.25 * float64(c.Years)
	e.DataBytes = e.Reactions*db.reactionBytes + float64(c.ChangesPerDay)*(changeLogDays*db.changeBytes+db.idempotencyBytes)
	e.DiskBytes = e.DataBytes * float64(db.replication)

	// A slow write is forwarded to its home region. There it waits for the transaction in flight, and then for its own.
	latency := 2 * db.batchInterval
	if c.RegionCount > 1 {
		latency += c.RTT
	}
	e.WriteLatencyMS = latency.Round(time.Millisecond).Milliseconds()

	// Every node reads every change. The polls cost the most at the peak, or at maxPolledChanges if that rate is lower.
	pollCoresPerNode := secondsPerPoll/pollInterval.Seconds() + secondsPerPolledChange*min(e.PeakChanges, maxPolledChanges)
	for _, nodes := range e.Nodes {
		e.PollCores += float64(nodes) * pollCoresPerNode
	}

	cacheLag := pollInterval
	e.CountsExpire = e.PeakChanges > maxPolledChanges
	if e.CountsExpire {
		cacheLag = cacheLifetime
	}
	e.CountStalenessMS = (db.followerLag + cacheLag).Milliseconds()

	if c.DB == "postgres" && e.Reactions*reactionRowBytes > maxTableBytes {
		e.Warnings = append(e.Warnings, "The reactions exceed the 35TB that PostgreSQL can store in one table. Try --db cockroach.")
	}
	if c.DB == "cockroach" && e.PeakChanges/storage.Slots*db.batchInterval.Seconds() > maxBatch {
		e.Warnings = append(e.Warnings, "At peak, a slot receives more changes than its transactions can hold. "+
			"Shorten commits with --survive zone, or with closer regions.")
	}

	return e
}

// peak converts calls a day to calls in the busiest second.
func (c *Command) peak(perDay quantity) float64 {
	return float64(perDay) / (24 * time.Hour).Seconds() * c.PeakFactor
}

// nodes returns the number of nodes in each region. Each region receives an equal share of the calls.
// A forwarded change costs CPU time twice: in the region that receives it, and in its home region.
func (c *Command) nodes(db database) []int {
	changeCores := c.peak(c.ChangesPerDay) / float64(cmp.Or(c.ChangesPerCore, measuredChangesPerCore))
	readCores := c.peak(c.ReadsPerDay) / float64(cmp.Or(c.ReadsPerCore, measuredReadsPerCore))

	nodes := make([]int, c.RegionCount)
	for region := range nodes {
		homeShare := 0.0
		if region < db.homeRegions {
			homeShare = 1 / float64(db.homeRegions)
		}

		committed := changeCores * homeShare
		forwarded := changeCores / float64(c.RegionCount) * (1 - homeShare)
		cores := committed + forwarded + readCores/float64(c.RegionCount)
		nodes[region] = max(minNodes, int(math.Ceil(cores/utilization/float64(c.NodeCores))))
	}

	return nodes
}
