// Package auth identifies the caller of a request by its bearer token, and decides whether the
// caller may make the call.
//
// A token is a JSON Web Token (JWT), signed with the shared secret or with a key of a JSON Web
// Key Set (JWKS). [Authenticator.Authorize] checks the token and stores the [Caller] in the context.
// A handler gets the user only from that context, never from the request's body.
//
//	access.go          the access levels; Authorize and AuthorizeStream
//	authenticator.go   checks algorithm, signature and claims; caches verified tokens
//	jwt.go             parses a token strictly
//	keyset.go          parses a key set, and verifies a signature with its keys
//	keyset_refresh.go  reloads the key sets, periodically and when a token names an unknown key
//	keyset_fetch.go    reads a key set from a file or a URL
//	issue.go           signs tokens, for the command line and for visitors
//	visitor.go         gives tokens to browsers without an account, signed with a key derived from the secret
//
// # Adding a second token issuer
//
// A node trusts one issuer today: the secret and all keys sign for [Config.Issuer]. To add an
// issuer, give [Config] (config.go) a list of issuers, each with its own keys and audience. Build one
// keyring for each issuer in [New], and select the keyring by the claim "iss" in
// Authenticator.verify (authenticator.go). One issuer's key must never verify another issuer's token.
// Two issuers can use the same subject, so the user id must then include the issuer (claims.caller
// in jwt.go).
package auth
