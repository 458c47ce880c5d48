package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// served and unserved are beats of the first client of eu; by gives them to
// another one.
func served(called, returned time.Duration) OpSample {
	return OpSample{Region: "eu", Call: called, Return: returned, Served: true}
}

func unserved(called, returned time.Duration) OpSample {
	return OpSample{Region: "eu", Call: called, Return: returned}
}

func (b OpSample) by(client int, region string) OpSample {
	b.Client, b.Region = client, region
	return b
}

func TestNoticeIsTheFirstServiceOfSomethingCalledSince(t *testing.T) {
	t.Parallel()
	took, ok := FailoverTime([]OpSample{
		served(0, 5), served(90, 105), unserved(101, 300), served(150, 320), served(200, 310), served(400, 401),
	}, 100)
	require.True(t, ok)
	require.Equal(t, 210*time.Nanosecond, took, "what was called before the fault proves nothing")

	_, ok = FailoverTime([]OpSample{served(90, 105), unserved(101, 300)}, 100)
	require.False(t, ok)
	_, ok = FailoverTime(nil, 0)
	require.False(t, ok)
}

func TestHealIsWhenAllRegionsAreWellAndStayWell(t *testing.T) {
	t.Parallel()
	const calm = 100
	for name, test := range map[string]struct {
		beats []OpSample
		want  time.Duration // -1: never
	}{
		"at once": {[]OpSample{served(1000, 1001), served(1000, 1002).by(1, "us"), served(1200, 1201)}, 2},
		"the slower region counts": {[]OpSample{
			served(1000, 1001), served(1000, 1050).by(1, "us"), served(1200, 1201),
		}, 50},
		"what was called before is no proof": {[]OpSample{
			served(990, 1001), served(1010, 1020), served(1000, 1002).by(1, "us"), served(1200, 1201),
		}, 20},
		"a failure makes all prove themselves anew": {[]OpSample{
			served(1000, 1001), served(1000, 1002).by(1, "us"), unserved(990, 1090),
			served(1091, 1093), served(1091, 1095).by(1, "us"), served(1200, 1201),
		}, 95},
		"the last failure counts": {[]OpSample{
			served(1000, 1001), served(1000, 1002).by(1, "us"), unserved(1003, 1050), unserved(1003, 1090),
			served(1060, 1061), served(1060, 1062).by(1, "us"), served(1095, 1096), served(1095, 1097).by(1, "us"), served(1300, 1301),
		}, 97},
		"a failure after calm has passed is another matter": {[]OpSample{
			served(1000, 1001), served(1000, 1002).by(1, "us"), unserved(1003, 1103), served(1200, 1201),
		}, 2},
		"a region that is never served":  {[]OpSample{served(1000, 1001), unserved(1000, 1300).by(1, "us"), served(1200, 1301)}, -1},
		"it ends before calm has passed": {[]OpSample{served(1000, 1001), served(1000, 1002).by(1, "us"), served(1050, 1060)}, -1},
		"nothing":                        {nil, -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			took, ok := RecoveryTime(test.beats, 1000, calm, "eu", "us")
			require.Equal(t, test.want >= 0, ok)
			if ok {
				require.Equal(t, test.want, took)
			}
		})
	}
}

func TestSilenceIsWantingAndGettingNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		beats []OpSample
		want  Unavailability
	}{
		"from call to service":          {[]OpSample{served(0, 10), served(50, 80), served(100, 105)}, Unavailability{0, "eu", 50, 80}},
		"through failures":              {[]OpSample{served(0, 10), unserved(20, 30), unserved(40, 60), served(90, 95)}, Unavailability{0, "eu", 20, 95}},
		"idleness is none":              {[]OpSample{served(0, 1), served(900, 902)}, Unavailability{0, "eu", 900, 902}},
		"calls at once end it together": {[]OpSample{served(0, 40), served(0, 60)}, Unavailability{0, "eu", 0, 40}},
		"one of several clients":        {[]OpSample{served(0, 10), served(0, 70).by(1, "us"), served(20, 30)}, Unavailability{1, "us", 0, 70}},
		"up to the end":                 {[]OpSample{served(0, 10), unserved(20, 30), served(0, 40).by(1, "us")}, Unavailability{0, "eu", 20, 1000}},
		"a call of before the time":     {[]OpSample{served(-500, 20), served(30, 31)}, Unavailability{0, "eu", 0, 20}},
		"who asks in two regions":       {[]OpSample{served(0, 5), unserved(10, 20).by(0, "us"), served(30, 35)}, Unavailability{0, "us", 10, 1000}},
		"nobody":                        {nil, Unavailability{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.want, MaxUnavailability(test.beats, 0, 1000))
		})
	}
}

// An outage that swallows everything is as long as it is: no less than it, and no
// more than it and the calls at its edges.
func TestAnOutageIsMeasured(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		const longest = 60 // call
		from := time.Duration(rapid.IntRange(500, 1_000).Draw(t, "from"))
		to := from + time.Duration(rapid.IntRange(200, 2_000).Draw(t, "for"))
		var beats []OpSample
		for client := range 3 {
			for at := time.Duration(0); at < 5_000; {
				took := time.Duration(rapid.IntRange(10, longest).Draw(t, "took"))
				b := served(at, at+took).by(client, []string{"eu", "us"}[client%2])
				b.Served = b.Return < from || b.Call >= to
				beats = append(beats, b)
				at += took
			}
		}
		gap := MaxUnavailability(beats, 0, 5_000).Duration()
		require.GreaterOrEqual(t, gap, to-from-longest)
		require.LessOrEqual(t, gap, to-from+3*longest)
		notice, ok := FailoverTime(beats, from)
		require.True(t, ok)
		require.InDelta(t, to-from, notice, 2*longest)
		heal, ok := RecoveryTime(beats, to, 1_000, "eu", "us")
		require.True(t, ok)
		require.LessOrEqual(t, heal, time.Duration(3*longest))
	})
}
