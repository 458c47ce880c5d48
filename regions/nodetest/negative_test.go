//go:build unguarded

package nodetest

import (
	"testing"

	"likewise/regions/internal/guard"
)

// TestWithoutGuards proves that the listed tests can detect a defect. It runs each test with one guard (a safety
// check in the node) switched off. The condition that the test passes to [requireGuard] must then be false.
func TestWithoutGuards(t *testing.T) {
	guarded = false
	defer func() { guarded = true }()

	for name, control := range map[string]struct {
		guard *bool
		test  func(*testing.T)
	}{
		"idle connections closed without notice":      {&guard.Parting, TestDrainUnderLoadFailsNoCall},
		"operators' endpoints on the users' listener": {&guard.OpsOnly, TestOpsEndpointsAreOnlyOnOpsListener},
		"routing by the decoded path":                 {&guard.RawPath, TestRouteWithPercentEncodedNameIsNotFound},
		"unfinished requests without a budget":        {&guard.RequestMemory, TestSlowClientsLoseTheirOldestConnections},
		"unread pages without a budget":               {&guard.RequestMemory, TestSlowClientIsChargedForUnreadPages},
		"guests that fill a proxy's budget":           {&guard.SignedInShare, TestGuestsCannotCloseProxyConnection},
		"guests that interrupt statements":            {&guard.SignedInShare, TestGuestsCannotInterruptStatement},
		"a stream without a token":                    {&guard.StreamAuth, TestStreamWithoutTokenIsRefused},
		"the development secret behind a proxy":       {&guard.Proxied, TestProxiedCallIsRefusedIfConfigured},
		"sampling forced without a token":             {&guard.TraceToken, TestTraceparentNeedsTokenOfAnAccount},
	} {
		t.Run(name, func(t *testing.T) {
			*control.guard = false
			t.Cleanup(func() { *control.guard = true })
			t.Run("is noticed", control.test) // a parallel subtest also ends before the cleanup restores the guard
		})
	}
}
