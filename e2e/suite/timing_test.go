package suite

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
)

// beat is a Set of a region's only client, at some seconds.
func beat(region string, called, returned float64, served bool) check.OpSample {
	at := func(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
	client := map[string]int{"eu": 0, "us": 1, "ap": 2}[region]
	return check.OpSample{Client: client, Region: region, Call: at(called), Return: at(returned), Served: served}
}

func look(b check.OpSample) check.OpSample {
	b.IsCountRead = true
	return b
}

func TestNotice(t *testing.T) {
	t.Parallel()
	kill := incident{name: "kill", called: 10 * time.Second, returned: 11 * time.Second}

	t.Run("lasts until every region is served again", func(t *testing.T) {
		t.Parallel()
		took, ok := kill.notice([]check.OpSample{
			beat("eu", 9, 10.5, true), beat("eu", 10.5, 11.5, true), // not called since it was injected
			beat("eu", 11.5, 12, true), beat("us", 11, 12.5, false), beat("us", 12.5, 13, true),
		})
		require.True(t, ok)
		require.Equal(t, 3*time.Second, took)
	})
	t.Run("is none if one is not served any more", func(t *testing.T) {
		t.Parallel()
		_, ok := kill.notice([]check.OpSample{beat("eu", 11.5, 12, true), beat("us", 11, 12.5, false)})
		require.False(t, ok)
	})
	t.Run("leaves out who is cut off, who is not hit, and reads of counts", func(t *testing.T) {
		t.Parallel()
		kill := kill
		kill.cutOff = []string{"ap"}
		kill.hits = func(b check.OpSample) bool { return b.Region != "us" }
		took, ok := kill.notice([]check.OpSample{
			beat("eu", 11.5, 12, true), look(beat("eu", 11.5, 20, true)), beat("us", 11, 30, true), beat("ap", 11, 40, false),
		})
		require.True(t, ok)
		require.Equal(t, 2*time.Second, took)
	})
	t.Run("is zero if nobody was hit", func(t *testing.T) {
		t.Parallel()
		took, ok := kill.notice([]check.OpSample{beat("eu", 1, 2, true)})
		require.True(t, ok)
		require.Zero(t, took)
	})
}

func TestGaps(t *testing.T) {
	t.Parallel()
	cut := []incident{{cutOff: []string{"us"}}}
	usHas := func(b check.OpSample) check.OpSample { b.Client = 1; return b }
	far := usHas(beat("eu", 1, 10, false))
	connected, counts := gaps([]check.OpSample{
		beat("eu", 0, 1, true), beat("eu", 1, 3, false), beat("eu", 3, 4, true),
		usHas(beat("us", 0, 1, true)), usHas(beat("us", 1, 9, false)),
		usHas(look(beat("us", 1, 2, true))), usHas(look(beat("us", 2, 4.5, true))), look(beat("eu", 2, 4, false)), look(beat("eu", 4, 4.5, true)),
		far, // somebody of us who asks in eu now and then
	}, cut, []string{"eu", "us"}, 0, 10*time.Second)
	require.Equal(t, 3*time.Second, connected.Duration())
	require.Equal(t, "eu", connected.Region)
	require.Equal(t, 2500*time.Millisecond, counts.Duration())
}

// What is dropped decides nothing: it came before a failure.
func TestAfterFailure(t *testing.T) {
	t.Parallel()
	beats, since := afterFailure([]check.OpSample{
		beat("eu", 0, 1, true), beat("eu", 1, 2, false), beat("us", 1, 1.5, true), beat("us", 2, 3, true),
	}, time.Second)
	require.Equal(t, 2*time.Second, since)
	require.Equal(t, []check.OpSample{beat("us", 2, 3, true)}, beats)
}
