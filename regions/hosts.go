package regions

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/idna"

	"likewise/regions/internal/rpc"
)

// checkHost protects a listener on loopback from DNS rebinding. In that attack, a web page points its own domain name
// at 127.0.0.1, and the browser then lets the page call the listener. The browser still sends the page's domain name
// in the Host header, so the returned handler refuses unknown names.
//
// If the listener is not bound to loopback, checkHost returns the handler next unchanged. The node cannot know which
// host names remote clients use.
func (c HTTPConfig) checkHost(listener net.Listener, next http.Handler) http.Handler {
	if addr, err := netip.ParseAddrPort(listener.Addr().String()); err != nil || !addr.Addr().IsLoopback() {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !c.allowsHost(r.Host) {
			w.Header().Set(rpc.RequestIDHeader, rpc.NewRequestID())
			http.Error(w, "unknown Host: call localhost or an IP address, or add the name to --allowed-hosts", http.StatusMisdirectedRequest)
			return
		}

		next.ServeHTTP(w, r)
	})
}

// allowsHost accepts localhost, IP addresses, the names in AllowedHosts, and an empty Host header. Some health checks
// send no Host. Accepting them is safe, because DNS rebinding needs a browser, and browsers always send Host.
func (c HTTPConfig) allowsHost(hostPort string) bool {
	host := (&url.URL{Host: hostPort}).Hostname()
	if _, err := netip.ParseAddr(host); err == nil || hostPort == "" {
		return true
	}

	isHost := func(name string) bool { return strings.EqualFold(name, strings.TrimSuffix(host, ".")) }
	return isHost("localhost") || slices.ContainsFunc(c.AllowedHosts, isHost)
}

// validateHostName rejects a name that would never match a request.
func validateHostName(name string) error {
	if !regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`).MatchString(name) {
		return fmt.Errorf("want a name such as ops.example.com, with no scheme, port or wildcard, have %q%s", name, PunycodeHint(name))
	}
	return nil
}

// PunycodeHint returns the end of an error message, with the ASCII form of an international host name or origin.
// It returns "" if name has no label to convert.
func PunycodeHint(name string) string {
	internationalLabel := regexp.MustCompile(`[\w-]*[^[:ascii:]][^.:/]*`)
	ascii := internationalLabel.ReplaceAllStringFunc(name, func(label string) string {
		converted, err := idna.Lookup.ToASCII(label)
		if err != nil {
			return label
		}
		return converted
	})

	if ascii == name {
		return ""
	}
	return fmt.Sprintf(": its punycode form is %q", ascii)
}
