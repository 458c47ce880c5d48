package auth

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkIdentify measures the first request with a token for each algorithm, a request with
// a cached token, and a request with a wrong signature.
func BenchmarkIdentify(b *testing.B) {
	keys := testSigners()
	a := newAuthenticatorWithKeys(b, Config{Secret: testSecret}, keys.rsa.jwk(b, "RS256"), keys.ec.jwk(b, "ES256"), keys.ed.jwk(b, "EdDSA"))
	run := func(name string, want error, call func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var err error
			for b.Loop() {
				err = call()
			}
			require.Equal(b, want, err)
		})
	}
	for _, s := range []signer{keys.secret, keys.rsa, keys.ec, keys.ed} {
		token := s.issue(b, s.method.Alg())
		run(s.method.Alg(), nil, func() error {
			_, err := a.verify(b.Context(), token)
			return err
		})
	}
	identify := func(s signer) func() error {
		ctx, header := b.Context(), bearer(s.issue(b, ""))
		return func() error {
			_, err := a.Identify(ctx, header)
			return err
		}
	}
	run("cached", nil, identify(keys.secret))
	run("rejected", errBadSignature, identify(keys.otherSecret))
}
