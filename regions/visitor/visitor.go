// Package visitor gives random user ids to browsers without an account.
//
// An id proves no person: a visitor who clears the browser's storage gets another one.
// The limit per network only slows that down.
package visitor

import (
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/maypok86/otter/v2"
	"golang.org/x/time/rate"
)

const (
	// Lifetime is how long a visitor's token is valid.
	Lifetime = 365 * 24 * time.Hour
	// interval is the time after which a network may have one more id.
	interval = time.Minute

	prefix      = "visitor:"
	burst       = 20
	maxNetworks = 100_000
)

// ErrTooMany refuses a network over its limit. Clients may read its text.
var ErrTooMany = errors.New("this network has had too many new visitors; try again later")

// Issuer issues ids. It is safe for concurrent use.
type Issuer struct {
	networks *otter.Cache[string, *rate.Limiter]
}

// NewIssuer returns an Issuer.
func NewIssuer() *Issuer {
	return &Issuer{otter.Must(&otter.Options[string, *rate.Limiter]{MaximumSize: maxNetworks})}
}

// NewID returns an id for a visitor from a network.
func (i *Issuer) NewID(network string) (string, error) {
	limiter, _ := i.networks.SetIfAbsent(network, rate.NewLimiter(rate.Every(interval), burst))
	if !limiter.Allow() {
		return "", ErrTooMany
	}
	return prefix + rand.Text(), nil
}

// IsID reports whether a user id belongs to a visitor.
func IsID(user string) bool { return strings.HasPrefix(user, prefix) }
