//go:build unguarded

package regions

import "likewise/storage"

// The guards, each of which a negative control can switch off: a test of this
// package by assignment, a whole process by its name in LIKEWISE_UNGUARDED.
var (
	guardSmallErrors = storage.InForce("small-errors")

	guardRepeatKey = storage.InForce("repeat-key")
	guardDoubt     = storage.InForce("doubt")
	guardRev       = storage.InForce("rev")
	guardPushes    = storage.InForce("pushes")
	guardRemovals  = storage.InForce("removals")
	guardNewest    = storage.InForce("newest")
	guardParting   = storage.InForce("parting")
	guardOpsOnly   = storage.InForce("ops-only")
	guardRawPath   = storage.InForce("raw-path")

	guardAlgorithms   = storage.InForce("algorithms")
	guardKeyAlgorithm = storage.InForce("key-algorithm")
	guardAudience     = storage.InForce("audience")
	guardWithdrawal   = storage.InForce("withdrawal")
	guardAdminSubject = storage.InForce("admin-subject")
	guardProxied      = storage.InForce("proxied")
	guardStreamAuth   = storage.InForce("stream-auth")
)
