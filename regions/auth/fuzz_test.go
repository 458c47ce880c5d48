package auth

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// newStrictAuthenticator returns an Authenticator that trusts the test secret and three public keys. It requires the
// claims iss="us" and aud="likes".
func newStrictAuthenticator(tb testing.TB) *Authenticator {
	tb.Helper()
	keys, cfg := testSigners(), Config{Secret: testSecret, Issuer: "us", Audience: []string{"likes"}}
	return newAuthenticatorWithKeys(tb, cfg, keys.rsa.jwk(tb, "rsa"), keys.ec.jwk(tb, "ec"), keys.ed.jwk(tb, "ed"))
}

// fuzzSigner is a key that signs a fuzzed token.
type fuzzSigner struct {
	signer
	trusted bool
	kid     string // the id of a trusted public key; empty for all other keys
}

// fuzzSigners returns the signers for FuzzToken: first those whose tokens must be accepted, then those whose tokens must
// be rejected. The second group includes HMAC keys that an attacker can derive from a public key, and valid keys that
// sign with an algorithm that the node does not allow.
func fuzzSigners(tb testing.TB) []fuzzSigner {
	tb.Helper()
	keys := testSigners()
	public := keys.rsa.rsaPublic(tb)
	pkix := must(x509.MarshalPKIXPublicKey(public))
	hmacKey := func(secret []byte) fuzzSigner { return fuzzSigner{signer: signer{jwt.SigningMethodHS256, secret}} }
	return []fuzzSigner{
		{keys.secret, true, ""},
		{keys.rsa, true, "rsa"},
		{keys.ec, true, "ec"},
		{keys.ed, true, "ed"},
		{signer: keys.otherSecret},
		{signer: keys.otherRSA},
		{signer: keys.otherEC},
		{signer: keys.weakRSA},
		hmacKey(pkix), hmacKey(encodePEM("PUBLIC KEY", pkix)), hmacKey(public.N.Bytes()), hmacKey(nil),
		{signer: keys.secret.withMethod(jwt.SigningMethodHS512)},
		{signer: keys.rsa.withMethod(jwt.SigningMethodPS256)},
		{signer: keys.rsa.withMethod(jwt.SigningMethodRS512)},
		{signer: signer{jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType}},
	}
}

// FuzzToken signs a random header and payload with a trusted or an untrusted key. If Identify accepts
// the token, an independent parser must confirm that the token is valid. After one byte of the token
// is changed, Identify must reject it.
func FuzzToken(f *testing.F) {
	a, all := newStrictAuthenticator(f), fuzzSigners(f)
	header := func(s fuzzSigner) string { return fmt.Sprintf(`{"alg":%q,"kid":%q}`, s.method.Alg(), s.kid) }
	const payload = `{"sub":"alice","iss":"us","aud":"likes","exp":9999999999}`
	for i, s := range all {
		f.Add(header(s), payload, uint8(i), uint16(0), byte(0))
		f.Add(`{"alg":"RS256","kid":"rsa"}`, payload, uint8(i), uint16(i), byte(1))
	}
	for _, seed := range []string{
		`{"alg":"HS256","alg":"none"}`, `{"ALG":"HS256"}`, `{"alg":"HS256","crit":[]}`, `{"alg":"HS256","typ":"logout+jwt"}`, ` {"alg":"HS256"} `,
		`{"alg":"HS256"}{}`, `{"alg":null}`, `[]`, `"HS256"`, ``, "{\"alg\":\"HS256\",\"\xff\":1}",
	} {
		f.Add(seed, payload, uint8(0), uint16(0), byte(0))
	}
	for _, seed := range []string{
		`{"sub":"alice","SUB":"bob","iss":"us","aud":["x","likes"],"exp":1e10,"scope":"likewise:admin"}`,
		`{"sub":"alice","sub":"bob","iss":"us","aud":"likes","exp":9999999999}`, `{"iss":"us","aud":"likes","exp":"9999999999"}`,
		`{"sub":"a/b","iss":"us","aud":"likes","exp":253402300800}`, `{"iss":"us","aud":"likes","exp":-1}`, `{"iss":"US","aud":"likes","exp":9999999999}`,
		`{"iss":"us","aud":["likes",1],"exp":9999999999}`, `{"iss":"us","aud":"likes","exp":9999999999,"nbf":9999999998}`, `{"iss":"us","aud":null,"exp":9.9e9}`,
	} {
		f.Add(hs256Header, seed, uint8(0), uint16(0), byte(0))
	}
	f.Fuzz(func(t *testing.T, header, payload string, signerIndex uint8, at uint16, to byte) {
		s := all[int(signerIndex)%len(all)]
		token := s.sign(t, header, payload)
		caller, err := a.Identify(t.Context(), bearer(token))
		if err == nil {
			requireValidToken(t, s, header, payload, caller)
		}
		requireMutationRejected(t, a, token, int(at)%len(token), to, s)
	})
}

// requireMutationRejected replaces one byte of a token, and asserts that Identify rejects the result.
func requireMutationRejected(t *testing.T, a *Authenticator, token string, at int, to byte, s fuzzSigner) {
	t.Helper()
	changed := token[:at] + string([]byte{to}) + token[at+1:]
	if changed == token || strings.Trim(changed, " ") != changed {
		return
	}
	_, err := a.Identify(t.Context(), bearer(changed))
	require.Error(t, err, "%s, signed by %s, was changed at %d", changed, s.method.Alg(), at)
}

// requireValidToken checks an accepted token again, without the parser of this package.
func requireValidToken(t *testing.T, s fuzzSigner, header, payload string, caller Caller) {
	t.Helper()
	require.True(t, s.trusted, "an untrusted key signed the token")
	head, body := decodeObject(t, header), decodeObject(t, payload)
	require.Equal(t, s.method.Alg(), head["alg"])
	require.NotContains(t, head, "crit")
	if kid, ok := head["kid"]; ok && s.kid != "" {
		require.Equal(t, s.kid, kid)
	}
	require.Equal(t, "us", body["iss"])
	audience, ok := body["aud"].([]any)
	require.True(t, body["aud"] == "likes" || ok && slices.Contains(audience, any("likes")))
	expires, ok := body["exp"].(float64)
	require.True(t, ok)
	now, leeway := float64(time.Now().Unix()), 31.0
	require.Greater(t, expires, now-leeway)
	require.LessOrEqual(t, expires, 253402300799.0)
	for _, claim := range []string{"nbf", "iat"} {
		if from, ok := body[claim]; ok {
			require.IsType(t, 0.0, from)
			require.LessOrEqual(t, from, now+leeway)
			require.GreaterOrEqual(t, from, 0.0)
		}
	}
	subject, _ := body["sub"].(string)
	require.Equal(t, subject, caller.Subject)
	require.True(t, caller.User == "" || storage.DecodeUserID(caller.User) == subject)
	text := fmt.Sprint(body["scope"], body["scp"])
	require.True(t, !caller.HasScope(ScopeAdmin) || strings.Contains(text, ScopeAdmin))
}

// decodeObject decodes a JSON object, and asserts that it has no duplicate names: the map must
// have as many entries as the text has members.
func decodeObject(t *testing.T, text string) map[string]any {
	t.Helper()
	var fields map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &fields))
	require.Len(t, fields, countMembers(t, text))
	return fields
}

// countMembers counts the top-level members of a JSON object, including duplicates.
func countMembers(t *testing.T, text string) int {
	t.Helper()
	dec, depth, values := json.NewDecoder(strings.NewReader(text)), 0, 0
	for {
		token, err := dec.Token()
		if err != nil {
			return values / 2
		}
		switch token {
		case json.Delim('{'), json.Delim('['):
			if depth == 1 {
				values++
			}
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		default:
			if depth == 1 {
				values++
			}
		}
	}
}
