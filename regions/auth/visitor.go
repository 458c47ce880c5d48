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

// visitorKey derives the key that signs visitors' tokens. Any browser can get such a token. The secret itself must not
// sign the token, because the site's own API may accept every token that the secret has signed.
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

// RenewVisitorToken exchanges the visitor's token in header for a new token with the same user id. The key of the new
// token is derived from Config.Secret, so the visitor keeps the id when the operator removes Config.SecondSecret.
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
