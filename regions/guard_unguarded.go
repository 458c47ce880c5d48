//go:build unguarded

package regions

import (
	"likewise/storage/guard"
)

// The guards, each of which a negative control can switch off: a test of this
// package by assignment, a whole process by its name in LIKEWISE_UNGUARDED.
var (
	guardSmallErrors = guard.InForce("small-errors")

	guardRepeatKey = guard.InForce("repeat-key")
	guardDoubt     = guard.InForce("doubt")
	guardRev       = guard.InForce("rev")
	guardPushes    = guard.InForce("pushes")
	guardRemovals  = guard.InForce("removals")
	guardNewest    = guard.InForce("newest")
	guardParting   = guard.InForce("parting")
	guardOpsOnly   = guard.InForce("ops-only")
	guardRawPath   = guard.InForce("raw-path")

	guardAlgorithms   = guard.InForce("algorithms")
	guardKeyAlgorithm = guard.InForce("key-algorithm")
	guardAudience     = guard.InForce("audience")
	guardWithdrawal   = guard.InForce("withdrawal")
	guardAdminSubject = guard.InForce("admin-subject")
	guardProxied      = guard.InForce("proxied")
	guardStreamAuth   = guard.InForce("stream-auth")
)
