package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"likewise/routing"
)

// The limits above which a lag is a problem, in seconds.
const (
	maxOutage       = 3         // the limit of /healthz/writes
	maxCountLag     = 10        // of a follower or the projection; a takeover of slots is faster
	maxRetentionLag = 3600      // the limit of the alert
	maxErasureLag   = 24 * 3600 // the limit of the alert
	// minCertificateDays is the limit of the alert. Issuers renew a certificate of 90 days earlier.
	minCertificateDays = 14
)

// FormatSeconds returns a duration for a person, such as "0.3s" or "2m5s".
func FormatSeconds(seconds float64) string {
	if seconds < 10 {
		return fmt.Sprintf("%.1fs", seconds)
	}
	return (time.Duration(seconds) * time.Second).String()
}

// findProblems fills in the problems, the most serious first.
func (r *Report) findProblems() {
	var nodes []Node
	for _, region := range r.Regions {
		nodes = append(nodes, region.Nodes...)
	}

	r.checkDatabase(nodes)
	r.checkRegions()
	r.checkStates(nodes)
	r.checkHealth(nodes)
	r.checkJobs(nodes)
	r.checkVersions(nodes)
}

func (r *Report) add(advice, format string, args ...any) {
	r.Problems = append(r.Problems, Problem{What: fmt.Sprintf(format, args...), Advice: advice})
}

// addForNodes adds one problem for all nodes that have the same fault. fault returns "" for a node without the fault.
func (r *Report) addForNodes(nodes []Node, advice string, fault func(Health) string) {
	var faults []string
	names := map[string][]string{}
	for _, n := range nodes {
		if n.Health == nil {
			continue
		}

		text := fault(*n.Health)
		if text == "" {
			continue
		}

		if names[text] == nil {
			faults = append(faults, text)
		}
		names[text] = append(names[text], n.Name)
	}

	for _, text := range faults {
		r.add(advice, "%s: %s", strings.Join(names[text], ", "), text)
	}
}

func when(condition bool, text string) string { //nolint:revive // the parameter is not an option
	if condition {
		return text
	}
	return ""
}

func (r *Report) checkDatabase(nodes []Node) {
	const advice = "Check the primary and the network. Cached counts are still served."
	r.addForNodes(nodes, advice, func(h Health) string {
		return when(h.Outage > maxOutage, "the database accepts no writes: "+h.OutageError)
	})

	if r.Database.Error != "" {
		r.add("Check the database and the node's log.", "%s cannot read the database: %s", r.Reporter, r.Database.Error)
	}

	r.addForNodes(nodes, "Stop the nodes of the wrong primary, and correct their --database-url.", func(h Health) string {
		return when(h.TopologyConflicts > 0, fmt.Sprintf("writes go to %s (identity %s), but other nodes use another primary",
			h.PrimaryServer, h.PrimaryIdentity))
	})
}

func (r *Report) checkRegions() {
	for _, region := range r.Regions {
		if region.Slots > 0 && !slices.ContainsFunc(region.Nodes, func(n Node) bool { return n.State == routing.Ready.String() }) {
			r.add("Start a node there. Other regions write its slots, more slowly.", "region %s has no ready node", region.Name)
		}
	}
}

// checkStates names the nodes that do not serve. A graceful shutdown may be intended, so it is a problem only while an
// address in --join has no node.
func (r *Report) checkStates(nodes []Node) {
	before := len(r.Problems)
	seedMissing := slices.ContainsFunc(nodes, func(n Node) bool { return n.Health != nil && n.Health.SeedsMissing > 0 })

	for _, n := range nodes {
		switch {
		case n.State == routing.Dead.String():
			r.add("Start the node, or check the network. Other nodes write its slots.", "%s is down, or cut off from %s", n.Name, r.Reporter)
		case n.State == stateUnreachable:
			r.add("Check its process, its --peer-advertise and its certificate.", "%s does not answer %s: %s", n.Name, r.Reporter, n.Error)
		case n.State == stateLeft && seedMissing:
			r.add("Start the node, or remove its address from --join.", "%s has shut down", n.Name)
		case n.State == stateLeft:
			r.Notes = append(r.Notes, n.Name+" has shut down")
		case n.State != routing.Ready.String():
			r.Notes = append(r.Notes, n.Name+" is "+n.State)
		}
	}

	if len(r.Problems) == before { // gossip forgets a stopped node after some minutes
		r.addForNodes(nodes, "Start the missing node, or correct --join and --gossip-key.", func(h Health) string {
			return when(h.SeedsMissing > 0, "an address in --join has no node")
		})
	}
}

func (r *Report) checkHealth(nodes []Node) {
	r.addForNodes(nodes, `Search the node's log for "call failed".`, func(h Health) string {
		return when(h.CallsFailing > maxOutage && h.Outage <= maxOutage, "calls keep failing") // an outage is its own problem
	})

	r.addForNodes(nodes, "Check --jwks-url or --jwks-file. Tokens with a new key get 503.", func(h Health) string {
		return when(h.KeysError != "", "cannot load the token issuer's keys: "+h.KeysError)
	})

	r.addForNodes(nodes, "Run SELECT pg_wal_replay_resume() on the standby.", func(h Health) string {
		return when(h.Follower == "paused", "the standby's replay is paused")
	})
	r.addForNodes(nodes, "Check the follower's replication and load.", func(h Health) string {
		lags := h.Follower == "lagging" && h.FollowerLag != nil && *h.FollowerLag > maxCountLag
		return when(lags && h.Outage == 0, "the follower lags") // every follower lags while the primary is down
	})
	r.addForNodes(nodes, "The node's log says why. Counts come from the primary.", func(h Health) string {
		return when(!slices.Contains([]string{"", "up", "lagging", "paused"}, h.Follower), "the follower is unusable ("+h.Follower+")")
	})

	r.addForNodes(nodes, "Replace the certificate's files. For the certificate of --domain, read the node's log.", func(h Health) string {
		return when(h.CertificateDays != nil && *h.CertificateDays < minCertificateDays,
			"a certificate has less than two weeks left, or is missing")
	})
}

func (r *Report) checkJobs(nodes []Node) {
	if lag := r.Database.ProjectionLag; lag > maxCountLag {
		r.add("Read the nodes' logs, and look for locks on the table cursors.",
			"the projection is %s behind: counts lack new reactions", FormatSeconds(lag))
	}

	if lag := r.Database.ErasureLag; lag > maxErasureLag {
		r.add("Read the nodes' logs.", "an erasure has been pending for %s", FormatSeconds(lag))
	}

	r.addForNodes(nodes, "Read the node's log. Check its right to delete, and --sweep-rate.", func(h Health) string {
		return when(h.RetentionLag > maxRetentionLag, "retention is over an hour behind")
	})
}

// checkVersions names the ready nodes that do not run the most common version.
func (r *Report) checkVersions(nodes []Node) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.State != routing.Ready.String() })

	var common string
	counts := map[string]int{}
	for _, n := range nodes {
		counts[n.Version]++
		if counts[n.Version] > counts[common] {
			common = n.Version
		}
	}

	for _, n := range nodes {
		if n.Version != common {
			r.add("Finish the upgrade, or roll it back.", "%s runs version %s, but other nodes run %s", n.Name, n.Version, common)
		}
	}
}
