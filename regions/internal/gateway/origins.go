package gateway

import (
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// anyLoopback is the entry of Origins that matches every origin on the browser's own machine.
const anyLoopback = "loopback"

var (
	// originSyntax captures an origin's scheme, host and port.
	originSyntax = regexp.MustCompile(`^([a-z][a-z0-9+.-]*)://([\w.*-]+|\[[0-9a-f:]+\])(?::([1-9]\d*))?$`)
	// wildcardHost requires two labels after the wildcard, because "*.com" would match the sites of all owners.
	// The last label starts with a letter, which excludes IP addresses.
	wildcardHost = regexp.MustCompile(`^\*\.(localhost|([\w-]+\.)+[a-z][\w-]*)$`)
)

// Origins lists the origins whose pages may call the API. An entry is one of:
//
//   - an origin exactly as a browser or web view sends it, such as "capacitor://localhost";
//   - an origin whose leftmost label is "*", such as "https://*.example.app". The "*" matches exactly one label;
//   - "loopback", which matches localhost, its subdomains and the loopback addresses, with any scheme and port.
type Origins []string

// ValidateOrigin returns an error for an entry of Origins that would match no request, or the pages of any site.
func ValidateOrigin(entry string) error {
	scheme, host, port := splitOrigin(entry)
	defaultPort, isHTTP := map[string]string{"http": "80", "https": "443"}[scheme]
	_, portErr := strconv.ParseUint(port, 10, 16)

	switch {
	case entry == anyLoopback, entry == "file://": // some web views send "file://" for an app's own pages
		return nil
	case entry == "*", entry == "null": // any page can send "null" from a sandboxed frame
		return errors.New("this value would allow the pages of any site: list your origins")
	case host == "", port != "" && portErr != nil:
		return errors.New("want scheme://host or scheme://host:port, in lower-case ASCII, with no path")
	case strings.Contains(host, "*") && !wildcardHost.MatchString(host):
		return errors.New("want * only as the whole leftmost label of your own domain, as in https://*.example.app")
	case isHTTP && host != strings.ToLower(host): // browsers keep the case of the host in other schemes
		return errors.New("write the host in lower case, as browsers do")
	case isHTTP && port == defaultPort:
		return errors.New("leave out the scheme's own port, as browsers do")
	default:
		return nil
	}
}

// allows reports whether an entry matches origin, which is the value of a request's Origin header.
func (o Origins) allows(origin string) bool {
	return slices.ContainsFunc(o, func(entry string) bool {
		if entry == anyLoopback {
			return isLoopbackOrigin(origin)
		}

		prefix, suffix, hasWildcard := strings.Cut(entry, "*")
		if !hasWildcard {
			return origin == entry
		}

		rest, hasPrefix := strings.CutPrefix(origin, prefix)
		label, hasSuffix := strings.CutSuffix(rest, suffix)
		return hasPrefix && hasSuffix && isLabel(label)
	})
}

// isLabel reports whether s is one label of a host name, in lower case.
func isLabel(s string) bool {
	return s != "" && strings.TrimLeft(s, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

func isLoopbackOrigin(origin string) bool {
	_, host, _ := splitOrigin(origin)
	if addr, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return addr.IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// splitOrigin returns three empty strings if origin is malformed.
func splitOrigin(origin string) (scheme, host, port string) {
	parts := originSyntax.FindStringSubmatch(origin)
	if parts == nil {
		return "", "", ""
	}
	return parts[1], parts[2], parts[3]
}
