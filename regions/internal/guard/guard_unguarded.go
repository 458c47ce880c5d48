//go:build unguarded

package guard

import "likewise/storage/guard"

// The guards (safety checks) are variables in this build, so that a test can disable one and expect a failure.
// To disable guards for a whole process, list their names in the environment variable LIKEWISE_UNGUARDED.
var (
	RepeatKey = guard.InForce("repeat-key")
	Doubt     = guard.InForce("doubt")
	HomeLimit = guard.InForce("home-limit")

	SamePrimary = guard.InForce("same-primary")

	SignedInShare = guard.InForce("signed-in-share")

	Rev      = guard.InForce("rev")
	Pushes   = guard.InForce("pushes")
	Removals = guard.InForce("removals")
	Newest   = guard.InForce("newest")

	LoadCovers = guard.InForce("load-covers")
	PollCovers = guard.InForce("poll-covers")
	PollEpoch  = guard.InForce("poll-epoch")

	SmallErrors = guard.InForce("small-errors")
	Parting     = guard.InForce("parting")
	OpsOnly     = guard.InForce("ops-only")
	RawPath     = guard.InForce("raw-path")

	RequestMemory = guard.InForce("request-memory")

	Algorithms   = guard.InForce("algorithms")
	KeyAlgorithm = guard.InForce("key-algorithm")
	Audience     = guard.InForce("audience")
	Withdrawal   = guard.InForce("withdrawal")
	AdminSubject = guard.InForce("admin-subject")
	StreamAuth   = guard.InForce("stream-auth")
	Proxied      = guard.InForce("proxied")
	TraceToken   = guard.InForce("trace-token")
)
