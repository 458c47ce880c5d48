package auth

import (
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/maypok86/otter/v2"
	"golang.org/x/time/rate"
)

const (
	visitorPrefix   = "visitor:"
	visitorLifetime = 365 * 24 * time.Hour // of a visitor's token

	// One client network may request visitorBurst visitor tokens at once, and then one more per visitorInterval.
	visitorBurst    = 20
	visitorInterval = time.Minute
	// maxNetworks limits how many client networks have their own rate limiter in memory.
	maxNetworks = 100_000
)

// ErrTooManyVisitors means that a client network has requested too many visitor tokens: see IssueVisitorToken. Its text
// is safe to send to the client.
var ErrTooManyVisitors = errors.New("this network has had too many new visitors; try again later")

// visitorLimiter holds a rate limiter for each client network.
type visitorLimiter = otter.Cache[string, *rate.Limiter]

func newVisitorLimiter() *visitorLimiter {
	return otter.Must(&otter.Options[string, *rate.Limiter]{MaximumSize: maxNetworks})
}

// IssueVisitorToken returns a token with a random user id, for a browser without an account.
// The token is valid for a year. It is signed with Config.Secret, which must be set.
//
// One person can get a new id, and so react again, by clearing the browser's storage. To slow that abuse, each client
// network gets 20 tokens at once and then one per minute. Beyond that, the error is ErrTooManyVisitors.
func (a *Authenticator) IssueVisitorToken(network string) (string, error) {
	limiter, _ := a.visitors.SetIfAbsent(network, rate.NewLimiter(rate.Every(visitorInterval), visitorBurst))
	if !limiter.Allow() {
		return "", ErrTooManyVisitors
	}
	claims := Claims{Subject: visitorPrefix + rand.Text(), UserClaim: a.cfg.UserClaim, Issuer: a.cfg.Issuer, Audience: a.cfg.Audience}
	return IssueToken(a.cfg.Secret, claims, visitorLifetime)
}

// IsVisitor reports whether the caller's subject is a visitor's id: see IssueVisitorToken.
func (c Caller) IsVisitor() bool { return strings.HasPrefix(c.Subject, visitorPrefix) }
