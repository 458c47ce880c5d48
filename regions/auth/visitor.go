package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"likewise/storage"
)

const (
	visitorLifetime = 365 * 24 * time.Hour // of a visitor's token
	markBytes       = 6                    // of the keyed hash in a visitor's id
)

// visitorKey derives from secret a separate key for the tokens of visitors (browsers without an account). The website's
// own API may treat any token signed with secret as a login. The separate key keeps visitors' tokens invalid there.
func visitorKey(secret []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("likewise visitor tokens"))
	return mac.Sum(nil)
}

// IssueVisitorToken returns a token with a random user id, for a browser without an account. The token is valid for a
// year. Rate-limit calls of this method: each new id lets the same person like a video once more.
//
// The id has the form visitor:MARK:RANDOM. The mark is a keyed hash of the client's network and the day in UTC, so an
// operator can find all visitors that one attacker registered on that day.
func (a *Authenticator) IssueVisitorToken(network string) (string, error) {
	mac := hmac.New(sha256.New, a.cfg.Secret)
	fmt.Fprintf(mac, "likewise visitor mark %s %s", time.Now().UTC().Format(time.DateOnly), network)
	mark := mac.Sum(nil)[:markBytes]

	return a.signVisitorToken(fmt.Sprintf("%s%x:%s", storage.VisitorPrefix, mark, rand.Text()))
}

// RenewVisitorToken exchanges the visitor's token in header for a new token with the same user id. It also accepts a
// token issued under Config.SecondSecret, so visitors keep their ids when the operator replaces Config.Secret.
func (a *Authenticator) RenewVisitorToken(ctx context.Context, header http.Header) (string, error) {
	caller, err := a.Identify(ctx, header)
	if err != nil {
		return "", err
	}
	if !caller.IsVisitor() {
		return "", errNeedsVisitor
	}

	return a.signVisitorToken(caller.Subject)
}

func (a *Authenticator) signVisitorToken(subject string) (string, error) {
	if !a.cfg.Visitors {
		return "", errVisitorsOff
	}
	return IssueToken(visitorKey(a.cfg.Secret), Claims{Subject: subject}, visitorLifetime)
}

// verifyVisitor checks the claims of a token that a visitorKey has signed. Only nodes sign with that key, so
// Config.Issuer, Config.Audience and Config.UserClaim do not apply. Visitors thus keep their ids when the operator adds
// or replaces a login service.
func (a *Authenticator) verifyVisitor(c claims) (verifiedToken, error) {
	user, ok := storage.EncodeUserID(c.subject)
	switch {
	case !ok || !user.IsVisitor():
		return verifiedToken{}, errBadSignature // a thief of an old secret must not renew a token in a user's name
	case a.expired(c.expires, time.Now()):
		return verifiedToken{}, errExpired
	default:
		return verifiedToken{caller: Caller{Subject: c.subject, User: user, visitor: true}, expires: c.expires}, nil
	}
}

// IsVisitor reports whether the caller is a visitor: a browser without an account, whose token a node has issued.
func (c Caller) IsVisitor() bool { return c.visitor }
