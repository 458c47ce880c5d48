//go:build !unguarded

package regions

// The guards of the front door. Each has a negative control: a test in a build
// with the tag unguarded switches it off and demands that a checker notices. In
// this build they are constants, and nothing can.
const (
	guardSmallErrors = true // an error quotes no long input, and has at most one violation

	guardRepeatKey = true // a write that may have been applied is sent again only under an idempotency key
	guardDoubt     = true // a refusal after a hop that may have applied the write is no certain answer
	guardRev       = true // of two values of a counter shard the one with the higher rev stays
	guardPushes    = true // a load drops no shard that its snapshot may have missed
	guardRemovals  = true // an older load puts back no shard that was removed
	guardNewest    = true // only the newest load says as of when the counts are, and in which state the video
	guardParting   = true // a node that leaves closes no connection of a user by surprise
	guardOpsOnly   = true // only the operators' listener serves metrics, profiles, streams and AdminService
	guardRawPath   = true // a percent-encoded fixed path segment matches no route

	guardAlgorithms   = true // tokens are signed as the configuration says
	guardKeyAlgorithm = true // a key serves the algorithm that its issuer says
	guardAudience     = true // tokens are for this service
	guardWithdrawal   = true // a verified token counts no longer than its key
	guardAdminSubject = true // an administrator's token has the claim 'sub'
	guardStreamAuth   = true // the access table also holds for streams
	guardProxied      = true // a node with the development secret refuses calls through a proxy
)
