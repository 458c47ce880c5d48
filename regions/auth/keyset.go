package auth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"

	"likewise/regions/internal/guard"
)

const (
	// maxKeys limits the keys of one key set, because a token without a key id is checked against every key.
	maxKeys = 50
	// minRSABits is the smallest size of an RSA key that RFC 7518 allows.
	minRSABits = 2048
)

var errNotKeySet = errors.New("want a JSON Web Key Set: an object with an array 'keys'")

// publicKey is one of the issuer's keys.
type publicKey struct {
	id        string
	algorithm string // the only algorithm that the issuer allows for this key; empty if unrestricted
	key       any    // *rsa.PublicKey, *ecdsa.PublicKey or ed25519.PublicKey
}

// supports reports whether the key has the type and size that method requires.
func (k publicKey) supports(method jwt.SigningMethod) bool {
	switch key := k.key.(type) {
	case *rsa.PublicKey:
		switch method.(type) {
		case *jwt.SigningMethodRSA, *jwt.SigningMethodRSAPSS:
			return key.Size()*8 >= minRSABits
		}
	case *ecdsa.PublicKey:
		curve, ok := method.(*jwt.SigningMethodECDSA)
		return ok && curve.CurveBits == key.Curve.Params().BitSize
	case ed25519.PublicKey:
		_, ok := method.(*jwt.SigningMethodEd25519)
		return ok
	}
	return false
}

// allows reports whether the key supports method, and the issuer has not restricted the key to another algorithm.
func (k publicKey) allows(method jwt.SigningMethod) bool {
	return k.supports(method) && (k.algorithm == "" || k.algorithm == method.Alg() || !guard.KeyAlgorithm)
}

// keySet is an immutable list of public keys.
type keySet struct {
	keys       []publicKey
	incomplete bool // a configured key source has never been loaded
}

// verify checks a token's signature against the keys of the set. If no key verifies the signature, the error is
// errBadSignature if a key has the token's key id and allows method, and errUnknownKey otherwise.
func (s *keySet) verify(method jwt.SigningMethod, token signedToken) error {
	err := errUnknownKey
	for _, key := range s.keys {
		bothHaveID := token.header.hasKeyID && key.id != ""
		if bothHaveID && key.id != token.header.keyID || !key.allows(method) {
			continue
		}

		if method.Verify(token.input, token.signature, key.key) == nil {
			return nil
		}
		if bothHaveID {
			err = errBadSignature
		}
	}
	return err
}

// parseKeySet returns the keys of a JSON Web Key Set that can verify tokens. It skips invalid
// keys and unknown key types, as RFC 7517 recommends. It also skips encryption keys and symmetric keys.
func parseKeySet(document []byte) ([]publicKey, error) {
	var set struct{ Keys *[]json.RawMessage }
	if err := json.Unmarshal(document, &set); err != nil || set.Keys == nil {
		return nil, errNotKeySet
	}
	if len(*set.Keys) > maxKeys {
		return nil, fmt.Errorf("want at most %d keys, have %d", maxKeys, len(*set.Keys))
	}

	var keys []publicKey
	for _, raw := range *set.Keys {
		if key, ok := parseKey(raw); ok {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func parseKey(raw json.RawMessage) (publicKey, bool) {
	var fields jwkset.JWKMarshal
	if err := json.Unmarshal(raw, &fields); err != nil || !isSignatureKey(fields) {
		return publicKey{}, false
	}

	// Remove the certificate fields. This package does not use them, and jwkset might fetch the URL in x5u.
	fields.X5U = ""
	fields.X5C = nil
	fields.X5T = ""
	fields.X5TS256 = ""

	jwk, err := jwkset.NewJWKFromMarshal(fields, jwkset.JWKMarshalOptions{}, jwkset.JWKValidateOptions{})
	if err != nil {
		return publicKey{}, false
	}

	key := publicKey{id: fields.KID, algorithm: fields.ALG.String(), key: jwk.Key()}
	return key, slices.ContainsFunc(supportedAlgorithms(), func(name string) bool { return key.supports(jwt.GetSigningMethod(name)) })
}

func isSignatureKey(fields jwkset.JWKMarshal) bool {
	return (fields.USE == "" || fields.USE == jwkset.UseSig) &&
		(len(fields.KEYOPS) == 0 || slices.Contains(fields.KEYOPS, jwkset.KeyOpsVerify))
}
