// Package status describes a cluster as one node sees it, and finds the cluster's problems. It does no I/O.
// A node serves a [Report] as JSON at [Path], and the command "likewise status" prints it.
package status

import (
	"math"

	dto "github.com/prometheus/client_model/go"

	"likewise/routing"
)

// Path is the page of the operators' listener that serves a [Report].
const Path = "/debug/status"

// The states that a [Node] can have in addition to those of [routing.State].
const (
	stateLeft        = "left"        // the node has shut down gracefully
	stateUnreachable = "unreachable" // gossip lists the node as alive, but the node does not answer
)

// Report describes a cluster.
type Report struct {
	// Problems is empty if the cluster is healthy.
	Problems []Problem `json:"problems"`
	// Notes are changes that may be intended, such as a node that has shut down.
	Notes []string `json:"notes"`
	// Reporter is the name of the node that made the report.
	Reporter string   `json:"reporter"`
	Database Database `json:"database"`
	Regions  []Region `json:"regions"`
}

// Problem says what is wrong, and what the operator can do.
type Problem struct {
	What   string `json:"what"`
	Advice string `json:"advice"`
}

// Database describes the database. If Error is set, only Kind and Warnings are known.
type Database struct {
	Kind          string `json:"kind"`
	Error         string `json:"error,omitempty"`
	SchemaVersion int64  `json:"schema_version"`
	// Warnings name foreign and missing rights on the tables. A warning is not a Problem, because a grant may be intended.
	Warnings []string `json:"warnings,omitempty"`
	// AsyncSlots is the number of slots that count asynchronously.
	AsyncSlots    int     `json:"async_slots"`
	ProjectionLag float64 `json:"projection_lag_seconds"`
	// PendingErasures is at most 1,000, even if more erasures are pending.
	PendingErasures int     `json:"pending_erasures"`
	ErasureLag      float64 `json:"erasure_lag_seconds"`
}

// Region lists a region's nodes. Slots is the number of slots that the topology gives to the region.
type Region struct {
	Name  routing.Region `json:"name"`
	Slots int            `json:"slots"`
	Nodes []Node         `json:"nodes"`
}

// Node describes one node. Slots is the number of slots whose home is the node.
type Node struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	State   string `json:"state"`
	Slots   int    `json:"slots"`
	// Health is nil if the node was not asked or did not answer. Error says why the node did not answer.
	Health *Health `json:"health,omitempty"`
	Error  string  `json:"error,omitempty"`
}

// Health is what a node reports about itself.
type Health struct {
	// Outage is how long the node's database has not accepted writes. OutageError is the last error.
	Outage      float64 `json:"database_outage_seconds"`
	OutageError string  `json:"database_outage_error,omitempty"`
	// CallsFailing is how long calls have kept failing for a reason other than a client's mistake.
	CallsFailing float64 `json:"calls_failing_seconds"`
	// Follower is the state of the node's follower, or "" without a follower. FollowerLag is nil until it is known.
	Follower     string   `json:"follower,omitempty"`
	FollowerLag  *float64 `json:"follower_lag_seconds,omitempty"`
	RetentionLag float64  `json:"retention_lag_seconds"`
	// KeysError says why the last load of --jwks-url or --jwks-file failed. It is empty after a successful load.
	KeysError string `json:"keys_error,omitempty"`
	// CertificateDays is the time until the node's first certificate expires. It is nil without certificates.
	CertificateDays *float64 `json:"certificate_days_left,omitempty"`
	// SeedsMissing counts the addresses in --join that have no live node.
	SeedsMissing int `json:"seeds_missing"`
	// TopologyConflicts counts the live nodes that use another database than this node.
	TopologyConflicts int `json:"topology_conflicts"`
	// PrimaryIdentity and PrimaryServer are the identity and the address of the node's database. A single node omits them.
	PrimaryIdentity string `json:"primary_identity,omitempty"`
	PrimaryServer   string `json:"primary_server,omitempty"`
}

// ReadMetrics sets the fields of h that the node exports as gauges.
func (h *Health) ReadMetrics(families []*dto.MetricFamily) {
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			value := metric.GetGauge().GetValue()
			switch name := family.GetName(); {
			case math.IsNaN(value):
			case name == "likewise_storage_follower_state" && value == 1:
				h.Follower = metric.GetLabel()[0].GetValue()
			case name == "likewise_storage_follower_lag_seconds":
				h.FollowerLag = &value
			case name == "likewise_retention_lag_seconds":
				h.RetentionLag = max(h.RetentionLag, value)
			case name == "likewise_certificate_days_left" && (h.CertificateDays == nil || value < *h.CertificateDays):
				h.CertificateDays = &value
			case name == "likewise_routing_seeds_missing":
				h.SeedsMissing = int(value)
			case name == "likewise_routing_topology_conflicts":
				h.TopologyConflicts = int(value)
				h.PrimaryIdentity = metric.GetLabel()[0].GetValue()
				h.PrimaryServer = metric.GetLabel()[1].GetValue()
			}
		}
	}
}

// Answer is a node's answer to a request for its Health.
type Answer struct {
	Health *Health
	Err    error
}

// New returns the report of the node named reporter. answers has one element for each of routes.Nodes, in their order.
func New(reporter string, routes *routing.Map, answers []Answer, db Database) Report {
	r := Report{Problems: []Problem{}, Notes: []string{}, Reporter: reporter, Database: db}
	for slot := range routing.Slots {
		r.region(routes.Topology().Home(routing.Slot(slot))).Slots++
	}

	for i, n := range routes.Nodes() {
		node := Node{
			Name:    n.Name,
			Version: n.Version,
			State:   n.State.String(),
			Health:  answers[i].Health,
			Slots:   int(routes.HomeShare(n.Name) * routing.Slots),
		}
		if n.Left {
			node.State = stateLeft
		} else if err := answers[i].Err; err != nil {
			node.State = stateUnreachable
			node.Error = err.Error()
		}

		region := r.region(n.Region)
		region.Nodes = append(region.Nodes, node)
	}

	r.findProblems()
	return r
}

// region returns the named region, and first adds it if it is missing.
func (r *Report) region(name routing.Region) *Region {
	for i := range r.Regions {
		if r.Regions[i].Name == name {
			return &r.Regions[i]
		}
	}

	r.Regions = append(r.Regions, Region{Name: name, Nodes: []Node{}})
	return &r.Regions[len(r.Regions)-1]
}
