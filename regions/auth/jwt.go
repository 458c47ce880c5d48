package auth

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"likewise/storage"
)

// signedToken holds the three parts of a JWT (RFC 7519). The payload stays unparsed
// until the signature is verified.
type signedToken struct {
	header    tokenHeader
	input     string // the text that the signature covers: the encoded header and payload
	payload   []byte
	signature []byte
}

type tokenHeader struct {
	algorithm string
	keyID     string
	hasKeyID  bool
}

// claims holds the claims of a token that this package uses.
type claims struct {
	user                         string // the claim that Config.UserClaim names
	subject, issuer              string
	audience, scopes             []string
	expires, notBefore, issuedAt time.Time // notBefore and issuedAt are zero if the token lacks them
}

// caller builds a Caller from the claims. A token without a user id is valid, because a backend program acts for no
// user.
func (c claims) caller() Caller {
	user, _ := storage.EncodeUserID(c.user)
	return Caller{Subject: c.subject, User: user, Scopes: c.scopes}
}

// splitToken decodes a token's parts and parses its header. It accepts only canonical base64url:
// no padding, line breaks or nonzero trailing bits. So a token has exactly one valid encoding.
func splitToken(token string) (signedToken, error) {
	parts := strings.SplitN(token, ".", 4)
	if len(parts) != 3 {
		return signedToken{}, errMalformed
	}

	var raw [3][]byte
	for i, part := range parts {
		decoded, err := base64.RawURLEncoding.Strict().DecodeString(part)
		if err != nil || strings.ContainsAny(part, "\r\n") { // even the strict decoder skips line breaks
			return signedToken{}, errMalformed
		}
		raw[i] = decoded
	}

	header, err := parseHeader(raw[0])
	if err != nil {
		return signedToken{}, err
	}

	input := token[:len(parts[0])+1+len(parts[1])]
	return signedToken{header: header, input: input, payload: raw[1], signature: raw[2]}, nil
}

// maxHeaderValues limits the brackets and commas in a token's header, which is parsed before the signature is verified.
// The parser reads nested values by recursion, which can take megabytes of stack.
const maxHeaderValues = 64

// parseHeader parses a token's header. It ignores embedded keys and key URLs ("jwk", "jku", "x5u"),
// because an attacker can set them.
func parseHeader(raw []byte) (tokenHeader, error) {
	if bytes.Count(raw, []byte("["))+bytes.Count(raw, []byte("{"))+bytes.Count(raw, []byte(",")) > maxHeaderValues {
		return tokenHeader{}, errMalformed
	}

	fields, err := parseObject(raw)
	if err != nil {
		return tokenHeader{}, err
	}
	if _, ok := fields["crit"]; ok {
		return tokenHeader{}, errCritical
	}

	algorithm, algOK := asString(fields["alg"])
	keyID, kidOK := optional(fields, "kid", asString)
	if !algOK || !kidOK {
		return tokenHeader{}, errMalformed
	}
	if typ, ok := fields["typ"]; ok && !isAccessTokenType(typ) {
		return tokenHeader{}, errType
	}

	_, hasKeyID := fields["kid"]
	return tokenHeader{algorithm: algorithm, keyID: keyID, hasKeyID: hasKeyID}, nil
}

// isAccessTokenType reports whether the header field "typ" allows use as an access token. The issuer
// may sign other types with the same key, such as logout tokens (RFC 8725, section 3.11).
func isAccessTokenType(typ jsontext.Value) bool {
	name, ok := asString(typ)
	name = strings.TrimPrefix(strings.ToLower(name), "application/")
	return ok && (name == "jwt" || name == "at+jwt")
}

func parseClaims(raw []byte, userClaim string) (claims, error) {
	fields, err := parseObject(raw)
	if err != nil {
		return claims{}, err
	}
	if _, ok := fields["exp"]; !ok {
		return claims{}, errNoExpiry
	}

	var c claims
	var subOK, issOK, audOK bool
	c.subject, subOK = optional(fields, "sub", asString)
	c.issuer, issOK = optional(fields, "iss", asString)
	c.audience, audOK = optional(fields, "aud", asStrings)
	if !subOK || !issOK || !audOK {
		return claims{}, errBadClaims
	}
	if user, ok := asString(fields[userClaim]); ok {
		c.user = user
	}

	var expOK, nbfOK, iatOK bool
	c.expires, expOK = optional(fields, "exp", asTime)
	c.notBefore, nbfOK = optional(fields, "nbf", asTime)
	c.issuedAt, iatOK = optional(fields, "iat", asTime)
	if !expOK || !nbfOK || !iatOK {
		return claims{}, errBadTime
	}

	scope, scopeOK := optional(fields, "scope", asScopes)
	scp, scpOK := optional(fields, "scp", asScopes)
	if !scopeOK || !scpOK {
		return claims{}, errBadScopes
	}
	c.scopes = append(scope, scp...)

	return c, nil
}

// parseObject parses one JSON object. It rejects duplicate names, because another parser might choose
// the other value. Names are case-sensitive: "SUB" is not the claim "sub".
func parseObject(raw []byte) (map[string]jsontext.Value, error) {
	var fields map[string]jsontext.Value
	// An issuer may truncate a claim, such as a display name, in the middle of a UTF-16 surrogate pair ("\ud800").
	// AllowInvalidUTF8 keeps such a claim, which this package does not use, from making the whole token invalid.
	err := json.Unmarshal(raw, &fields, jsontext.AllowInvalidUTF8(true))
	switch {
	case !utf8.Valid(raw):
		return nil, errMalformed
	case errors.Is(err, jsontext.ErrDuplicateName):
		return nil, errDuplicate
	case err != nil, fields == nil: // the JSON value null leaves fields nil
		return nil, errMalformed
	default:
		return fields, nil
	}
}

// optional parses a field that may be absent. An absent field is valid and gives the zero value.
func optional[T any](fields map[string]jsontext.Value, name string, parse func(jsontext.Value) (T, bool)) (T, bool) {
	raw, ok := fields[name]
	if !ok {
		return *new(T), true
	}
	return parse(raw)
}

func asString(raw jsontext.Value) (string, bool) {
	s, err := jsontext.AppendUnquote(nil, raw)
	return string(s), err == nil
}

// asStrings parses a string or an array of strings.
func asStrings(raw jsontext.Value) ([]string, bool) {
	if one, ok := asString(raw); ok {
		return []string{one}, true
	}

	var elements []jsontext.Value
	if len(raw) == 0 || raw[0] != '[' || json.Unmarshal(raw, &elements) != nil {
		return nil, false
	}

	all := make([]string, len(elements))
	for i, element := range elements {
		text, ok := asString(element)
		if !ok {
			return nil, false
		}
		all[i] = text
	}
	return all, true
}

// asScopes parses a string of scopes separated by spaces, or an array with one scope in each element.
func asScopes(raw jsontext.Value) ([]string, bool) {
	if list, ok := asString(raw); ok {
		return strings.Split(list, " "), true
	}
	return asStrings(raw)
}

// maxUnixTime is the last second of the year 9999.
const maxUnixTime = 253_402_300_799

// asTime parses a NumericDate: seconds since 1970, with an optional fraction.
func asTime(raw jsontext.Value) (time.Time, bool) {
	seconds, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || seconds < 0 || seconds > maxUnixTime {
		return time.Time{}, false
	}
	return time.UnixMicro(int64(seconds * 1e6)), true
}
