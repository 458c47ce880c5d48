package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// served returns the sample of a successful operation by client 0 in the region "eu". For another client or region,
// write for example served(1, 2).inUS(1).
func served(called, returned time.Duration) OpSample {
	return OpSample{Region: "eu", Call: called, Return: returned, Served: true}
}

func failed(called, returned time.Duration) OpSample {
	return OpSample{Region: "eu", Call: called, Return: returned}
}

func (s OpSample) inUS(client int) OpSample {
	s.Client = client
	s.Region = "us"
	return s
}

func TestFailoverTimeLastsUntilFirstSuccessfulRequestAfterFault(t *testing.T) {
	t.Parallel()
	duration, ok := FailoverTime([]OpSample{
		served(0, 5), served(90, 105), failed(101, 300), served(150, 320), served(200, 310), served(400, 401),
	}, 100)
	require.True(t, ok)
	require.Equal(t, 210*time.Nanosecond, duration, "operations that were called before the fault must not count")

	_, ok = FailoverTime([]OpSample{served(90, 105), failed(101, 300)}, 100)
	require.False(t, ok)
	_, ok = FailoverTime(nil, 0)
	require.False(t, ok)
}

func TestRecoveryTimeLastsUntilEveryRegionServesRequestsAgain(t *testing.T) {
	t.Parallel()
	const stablePeriod = 100
	for name, test := range map[string]struct {
		samples []OpSample
		want    time.Duration // -1 if the cluster does not recover
	}{
		"immediate recovery": {[]OpSample{served(1000, 1001), served(1000, 1002).inUS(1), served(1200, 1201)}, 2},
		"the slowest region sets the time": {[]OpSample{
			served(1000, 1001), served(1000, 1050).inUS(1), served(1200, 1201),
		}, 50},
		"operations called during the fault do not count": {[]OpSample{
			served(990, 1001), served(1010, 1020), served(1000, 1002).inUS(1), served(1200, 1201),
		}, 20},
		"after a failure every region must serve again": {[]OpSample{
			served(1000, 1001), served(1000, 1002).inUS(1), failed(990, 1090),
			served(1091, 1093), served(1091, 1095).inUS(1), served(1200, 1201),
		}, 95},
		"the last of several failures sets the time": {[]OpSample{
			served(1000, 1001), served(1000, 1002).inUS(1), failed(1003, 1050), failed(1003, 1090),
			served(1060, 1061), served(1060, 1062).inUS(1), served(1095, 1096), served(1095, 1097).inUS(1), served(1300, 1301),
		}, 97},
		"a failure after the stable period is ignored": {[]OpSample{
			served(1000, 1001), served(1000, 1002).inUS(1), failed(1003, 1103), served(1200, 1201),
		}, 2},
		"one region never serves":              {[]OpSample{served(1000, 1001), failed(1000, 1300).inUS(1), served(1200, 1301)}, -1},
		"samples end within the stable period": {[]OpSample{served(1000, 1001), served(1000, 1002).inUS(1), served(1050, 1060)}, -1},
		"no samples":                           {nil, -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			duration, ok := RecoveryTime(test.samples, 1000, stablePeriod, "eu", "us")
			require.Equal(t, test.want >= 0, ok)
			if ok {
				require.Equal(t, test.want, duration)
			}
		})
	}
}

func TestUnavailabilityIsLongestWaitOfAnyClient(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		samples []OpSample
		want    Unavailability
	}{
		"wait lasts from call to return":                 {[]OpSample{served(0, 10), served(50, 80), served(100, 105)}, Unavailability{0, "eu", 50, 80}},
		"wait continues through failures":                {[]OpSample{served(0, 10), failed(20, 30), failed(40, 60), served(90, 95)}, Unavailability{0, "eu", 20, 95}},
		"idle time does not count":                       {[]OpSample{served(0, 1), served(900, 902)}, Unavailability{0, "eu", 900, 902}},
		"first of two concurrent replies ends the wait":  {[]OpSample{served(0, 40), served(0, 60)}, Unavailability{0, "eu", 0, 40}},
		"longest wait of several clients":                {[]OpSample{served(0, 10), served(0, 70).inUS(1), served(20, 30)}, Unavailability{1, "us", 0, 70}},
		"client is never served again":                   {[]OpSample{served(0, 10), failed(20, 30), served(0, 40).inUS(1)}, Unavailability{0, "eu", 20, 1000}},
		"wait began before the measured period":          {[]OpSample{served(-500, 20), served(30, 31)}, Unavailability{0, "eu", 0, 20}},
		"each region of a client is measured separately": {[]OpSample{served(0, 5), failed(10, 20).inUS(0), served(30, 35)}, Unavailability{0, "us", 10, 1000}},
		"no samples": {nil, Unavailability{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.want, MaxUnavailability(test.samples, 0, 1000))
		})
	}
}

func TestMaxUnavailabilityOmitsTheWaitForAnotherRegion(t *testing.T) {
	t.Parallel()
	const s = time.Second
	remote := OpSample{Region: "us", Call: 0, Return: 11 * s}
	failedEarly := []OpSample{{Call: 0, Return: s}, {Call: 11 * s, Return: 12 * s, Served: true}}
	require.Equal(t, 12*s, MaxUnavailability(failedEarly, 0, 20*s).Duration())
	require.Equal(t, 2*s, MaxUnavailability(failedEarly, 0, 20*s, remote).Duration())
	blockedToo := []OpSample{{Call: 0, Return: 11 * s}, {Call: 11 * s, Return: 12 * s, Served: true}}
	require.Equal(t, 12*s, MaxUnavailability(blockedToo, 0, 20*s, remote).Duration())
}
