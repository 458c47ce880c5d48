package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlan(t *testing.T) {
	t.Parallel()
	hosts, err := plan([]HostConfig{
		{Name: "eu-1", Region: "eu"},
		{Name: "us-1", Region: "us"},
		{Name: "eu-2", Region: "eu"},
		{Name: "eu-clients", Region: "eu", InHarness: true},
		{Name: "proxy", InHarness: true, ProxyFor: "us-1"},
		{Name: "nowhere"},
	})
	require.NoError(t, err)
	got := make(map[string]string)
	for _, h := range hosts {
		got[h.Name] = h.addr.String()
	}
	require.Equal(t, map[string]string{
		Harness: "10.77.0.1", "nowhere": "10.77.0.2",
		"eu-1": "10.77.1.1", "eu-2": "10.77.1.2", "eu-clients": "10.77.1.3",
		"us-1": "10.77.2.1", "proxy": "10.77.2.2",
	}, got)
}

func TestPlanRefuses(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		hosts []HostConfig
		says  string
	}{
		"no name":                         {[]HostConfig{{Region: "eu"}}, "want names"},
		"a name like an exception":        {[]HostConfig{{Name: "!eu"}}, "want names"},
		"a name twice":                    {[]HostConfig{{Name: "a"}, {Name: "a"}}, `"a" is there twice`},
		"the harness' name":               {[]HostConfig{{Name: Harness}}, "twice"},
		"a host named like a region":      {[]HostConfig{{Name: "eu", Region: "eu"}}, "both a host and a region"},
		"who stands for nobody":           {[]HostConfig{{Name: "a", InHarness: true, ProxyFor: "b"}}, "not listed before it"},
		"who stands for itself":           {[]HostConfig{{Name: "a", InHarness: true, ProxyFor: "a"}}, "not listed before it"},
		"who stands elsewhere":            {[]HostConfig{{Name: "a"}, {Name: "b", ProxyFor: "a"}}, "must be InHarness"},
		"who stands for one far away":     {[]HostConfig{{Name: "a", Region: "eu"}, {Name: "b", Region: "us", InHarness: true, ProxyFor: "a"}}, "not in"},
		"more hosts than addresses do it": {make([]HostConfig, maxHosts+1), "at most"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := plan(test.hosts)
			require.ErrorContains(t, err, test.says)
		})
	}
}

func TestWay(t *testing.T) {
	t.Parallel()
	hosts, err := plan([]HostConfig{
		{Name: "eu-1", Region: "eu"},
		{Name: "us-1", Region: "us"},
		{Name: "proxy", InHarness: true, ProxyFor: "us-1"},
	})
	require.NoError(t, err)
	named := make(map[string]*host)
	for _, h := range hosts {
		named[h.Name] = h
	}

	tests := map[string]struct {
		host string
		want bool
	}{
		"eu":           {"eu-1", true},
		"eu-1":         {"eu-1", true},
		"us":           {"eu-1", false},
		"":             {"eu-1", true},
		Except("us"):   {"eu-1", true},
		Except("eu"):   {"eu-1", false},
		Except("eu-1"): {"eu-1", false},
		Except("eu-2"): {"eu-1", true},
	}
	for name, test := range tests {
		require.Equal(t, test.want, named[test.host].is(name), "%q is %q", test.host, name)
	}
	for name, want := range map[string]bool{"": false, Except("eu"): false, "eu": false, Harness: true} {
		require.Equal(t, want, named[Harness].is(name), name)
	}
	for name, want := range map[string]bool{"": true, "us": true, "us-1": true, "proxy": true, Except("us"): false, Except("us-1"): false} {
		require.Equal(t, want, named["proxy"].is(name), name)
	}

	way := Link{From: "eu", To: "us", Service: Peer}
	require.True(t, way.takes(named["eu-1"], named["us-1"], Peer))
	require.False(t, way.takes(named["us-1"], named["eu-1"], Peer))
	require.False(t, way.takes(named["eu-1"], named["us-1"], Gossip))
	require.Equal(t, []Link{way, {From: "us", To: "eu", Service: Peer}}, Bidirectional(way))
	require.Equal(t, "eu > us peer", way.String())
	require.Equal(t, "any > all but us any", Link{To: Except("us")}.String())
}
