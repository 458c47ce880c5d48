//go:build !unguarded

package guard

// Guards of writes.
const (
	RepeatKey = true // a write that a node may have applied is retried only if it has an idempotency key
	Doubt     = true // if a node may have applied a write, a rejection by a later node is reported as an unknown outcome
	HomeLimit = true // the node that commits a write counts it against the user's limit of reactions

	SamePrimary = true // a node refuses a forwarded call from a node with another primary
)

// SignedInShare keeps visitors and clients without a token from using up a budget that signed-in users need.
const SignedInShare = true

// Guards of the count cache. A load is a read of a video's counter shards from the database.
const (
	Rev      = true // of two values of one counter shard, the cache keeps the value with the higher rev
	Pushes   = true // a load does not remove a cached shard that is newer than the load's snapshot
	Removals = true // an older load does not restore a shard that a newer load removed
	Newest   = true // only the load with the newest snapshot sets the as-of time and the video's state

	LoadCovers = true // an entry follows the change log only if its load includes all changes that earlier polls have read
	PollCovers = true // the cache ignores a poll that is behind the previous poll
	PollEpoch  = true // all entries stop following the change log when a poll has missed changes
)

// Guards of the HTTP servers.
const (
	SmallErrors = true // an error quotes no long input, and has at most one field violation
	Parting     = true // a draining node tells a client before it closes the client's connection
	OpsOnly     = true // only the operators' listener serves metrics, profiles, reflection, AdminService and ChangeService
	RawPath     = true // a percent-encoded fixed path segment matches no route

	RequestMemory = true // unfinished requests are charged to a memory budget
)

// Guards of authentication.
const (
	Algorithms   = true // a token must be signed with a configured algorithm
	KeyAlgorithm = true // a key verifies only the algorithm that its issuer published for it
	Audience     = true // a token's audience must name this service
	Withdrawal   = true // a cached token is verified again after the key set has changed
	AdminSubject = true // an administrator's token must have the claim "sub"
	StreamAuth   = true // the access table also applies to streams
	Proxied      = true // a node with the development secret rejects calls that came through a proxy
	TraceToken   = true // a client's traceparent header counts only with the valid token of an account
)
