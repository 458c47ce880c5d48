//go:build unguarded && faults

package regions

import (
	"testing"
)

// Each of these tests asks, with its guard off, that the promise is broken, or
// that its check fails: see requireGuard.
func TestNegativeControls(t *testing.T) {
	controls := map[string]struct {
		off  []*bool
		test func(*testing.T)
	}{
		"shards without revs, and pushes that a load discards": {[]*bool{&guardRev, &guardPushes}, TestAPushWhileALoadRunsIsKept},
		"errors that grow with the request":                    {[]*bool{&guardSmallErrors}, TestErrorSizeIsIndependentOfRequestSize},
		"loads and pushes in any order":                        {[]*bool{&guardRev}, TestLoadsAndPushesMergeInAnyOrder},
		"what came while a load ran":                           {[]*bool{&guardPushes}, TestALoadTakesBackNothingThatCameWhileItRan},
		"what an older load says":                              {[]*bool{&guardNewest}, TestAnOlderLoadTakesNothingBack},
		"what an older load puts back":                         {[]*bool{&guardRemovals}, TestAnOlderLoadPutsNothingBack},
		"a refusal after a lost answer":                        {[]*bool{&guardDoubt}, TestARefusalAfterALostAnswerIsUnknown},
		"a lost answer without a key":                          {[]*bool{&guardRepeatKey}, TestALostAnswerWithoutAKeyIsUnknown},
		"a repeat after a broken connection":                   {[]*bool{&guardRepeatKey}, TestBrokenConnectionsRepeatNothing},
		"connections closed by surprise":                       {[]*bool{&guardParting}, TestANodeLeavesWithoutAFailedCall},
		"operators' endpoints on the users' listener":          {[]*bool{&guardOpsOnly}, TestOpsEndpointsAreOnlyOnOpsListener},
		"routing by the decoded path":                          {[]*bool{&guardRawPath}, TestPercentEncodedFixedSegmentIsNotFound},
		"an algorithm that is not pinned":                      {[]*bool{&guardAlgorithms}, TestOnlyPinnedAlgorithmsCount},
		"a key for another algorithm":                          {[]*bool{&guardKeyAlgorithm}, TestAKeyIsForOneAlgorithm},
		"a token for another service":                          {[]*bool{&guardAudience}, TestOnlyTokensForUsCount},
		"a token that outlives its key":                        {[]*bool{&guardWithdrawal}, TestAWithdrawnKeyCountsNoMore},
		"an administrator without a subject":                   {[]*bool{&guardAdminSubject}, TestAdminTokenWithoutSubjectIsRefused},
		"a stream without a token":                             {[]*bool{&guardStreamAuth}, TestStreamWithoutTokenIsRefused},
		"the development secret behind a proxy":                {[]*bool{&guardProxied}, TestProxiedCallIsRefusedIfConfigured},
	}
	for name, c := range controls {
		t.Run(name, func(t *testing.T) {
			switchOff(t, c.off...)
			t.Run("is noticed", c.test) // it ends before the guards are on again, parallel or not
		})
	}
}
