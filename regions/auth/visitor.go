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

// visitorKey derives the key that signs the tokens of visitors, which are browsers without an account. The site's own
// API may accept every token that the secret has signed. If the secret signed visitors' tokens, any browser could
// therefore get access to that API.
func visitorKey(secret []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("likewise visitor tokens"))
	return mac.Sum(nil)
}

// IssueVisitorToken returns a token with a random user id, for a browser without an account. The token is valid for a
// year. One person can react again with each new token, so the caller must limit the rate of new tokens.
func (a *Authenticator) IssueVisitorToken() (string, error) {
	return a.signVisitorToken(visitorPrefix + rand.Text())
}

// RenewVisitorToken exchanges the visitor's token in header for a new token with the same user id. Renewal lets a
// visitor keep the id when the operator replaces the secret. The old token may depend on Config.SecondSecret, but the
// new token depends only on Config.Secret.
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

// IsVisitor reports whether a node has issued the caller's token to a browser without an account.
func (c Caller) IsVisitor() bool { return c.visitor }
