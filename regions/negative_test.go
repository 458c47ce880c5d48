//go:build unguarded && faults

package regions

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestNegativeControls proves that the listed tests can detect a defect. It runs each test with one guard (a safety
// check in the node) switched off. The condition that the test passes to [requireGuard] must then be false.
func TestNegativeControls(t *testing.T) {
	controls := map[string]struct {
		off  []*bool
		test func(*testing.T)
	}{
		"errors that grow with the request":           {[]*bool{&guard.SmallErrors}, TestErrorSizeIsIndependentOfRequestSize},
		"idle connections closed without notice":      {[]*bool{&guard.Parting}, TestDrainUnderLoadFailsNoCall},
		"operators' endpoints on the users' listener": {[]*bool{&guard.OpsOnly}, TestOpsEndpointsAreOnlyOnOpsListener},
		"routing by the decoded path":                 {[]*bool{&guard.RawPath}, TestRouteWithPercentEncodedNameIsNotFound},
		"guests without a bound":                      {[]*bool{&guard.SignedInShare}, TestGuestsLeaveRoomForSignedInUser},
		"unfinished requests without a budget":        {[]*bool{&guard.RequestMemory}, TestSlowClientsLoseTheirOldestConnections},
		"a stream without a token":                    {[]*bool{&guard.StreamAuth}, TestStreamWithoutTokenIsRefused},
		"the development secret behind a proxy":       {[]*bool{&guard.Proxied}, TestProxiedCallIsRefusedIfConfigured},
		"sampling forced without a token":             {[]*bool{&guard.TraceToken}, TestTraceparentNeedsTokenOfAnAccount},
	}
	for name, c := range controls {
		t.Run(name, func(t *testing.T) {
			switchOff(t, c.off...)
			t.Run("is noticed", c.test) // a parallel subtest also ends before the cleanup restores the guards
		})
	}
}
