package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"time"
)

const (
	visitorPrefix   = "visitor:"
	visitorLifetime = 365 * 24 * time.Hour // of a visitor's token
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
func (a *Authenticator) IssueVisitorToken() (string, error) {
	return a.signVisitorToken(visitorPrefix + rand.Text())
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
	claims := Claims{Subject: subject, UserClaim: a.cfg.UserClaim, Issuer: a.cfg.Issuer, Audience: a.cfg.Audience}
	return IssueToken(visitorKey(a.cfg.Secret), claims, visitorLifetime)
}

// IsVisitor reports whether the caller is a visitor: a browser without an account, whose token a node has issued.
func (c Caller) IsVisitor() bool { return c.visitor }
