package limits

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// R14
func TestClientAddressIsTheLastForwardedAddressThatIsNotATrustedProxy(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ trusted, remote, forwarded, want string }{
		{"", "192.0.2.1:1", "", ""},
		{"none", "192.0.2.1:1", "198.51.100.1", "192.0.2.1/32"},
		{"none", "[2001:db8:0:ffff::5%eth0]:1", "", "2001:db8::/48"},
		{"10.0.0.0/8", "192.0.2.1:1", "198.51.100.1", "192.0.2.1/32"},
		{"10.0.0.0/8", "[::ffff:10.0.0.1]:1", "203.0.113.9, 198.51.100.1:77|10.0.0.2", "198.51.100.1/32"},
		{"10.0.0.1", "10.0.0.1:1", "203.0.113.9, unknown", "10.0.0.1/32"},
	} {
		proxies, err := ParseProxies(strings.Fields(tt.trusted))
		require.NoError(t, err)
		require.Equal(t, tt.want, proxies.Client(tt.remote, http.Header{"X-Forwarded-For": strings.Split(tt.forwarded, "|")}), tt)
	}
}
