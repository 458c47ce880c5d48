package auth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAuthConfigNamesWhatToChange(t *testing.T) {
	t.Parallel()
	const address = "https://issuer.example/jwks.json"
	for name, c := range map[string]struct {
		cfg Config
		say string // empty: nothing to change
	}{
		"a secret":                      {cfg: Config{Secret: testSecret}},
		"a file":                        {cfg: Config{JWKSFile: "keys.json"}},
		"a URL":                         {cfg: Config{JWKSURL: address}},
		"a URL on this host":            {cfg: Config{JWKSURL: "http://127.0.0.1:1/"}},
		"a URL on this host, by name":   {cfg: Config{JWKSURL: "http://localhost/"}},
		"a URL on this host, version 6": {cfg: Config{JWKSURL: "http://[::1]:1/"}},
		"all of them":                   {cfg: Config{Secret: testSecret, JWKSFile: "keys.json", JWKSURL: address, Algorithms: []string{"HS256", "PS512", "ES384"}}},
		"a short refresh":               {cfg: Config{JWKSURL: address, JWKSRefresh: time.Second}},
		"nothing":                       {Config{}, "Auth.Secret: give this, or Auth.JWKSFile, or Auth.JWKSURL"},
		"a short secret":                {Config{Secret: testSecret[:31]}, "Auth.Secret: want at least 32 bytes, have 31"},
		"no URL":                        {Config{JWKSURL: "issuer.example/jwks.json"}, "Auth.JWKSURL: want a URL such as"},
		"a URL that is cut off":         {Config{JWKSURL: "https://me:sesame@%zz"}, "Auth.JWKSURL: want a URL such as"},
		"a URL that anybody can change": {Config{JWKSURL: "http://me:sesame@issuer.example/"}, "Auth.JWKSURL: want https://"},
		"a URL of a local-looking host": {Config{JWKSURL: "http://localhost.example/"}, "Auth.JWKSURL: want https://"},
		"a URL of a file":               {Config{JWKSURL: "file://localhost/keys.json"}, "Auth.JWKSURL: want https://"},
		"none":                          {Config{Secret: testSecret, Algorithms: []string{"HS256", "none"}}, `Auth.Algorithms: want some of ES256, ES384, ES512, EdDSA, HS256, PS256, PS384, PS512, RS256, RS384, RS512, have "none"`},
		"HS512":                         {Config{Secret: testSecret, Algorithms: []string{"HS256", "HS512"}}, `have "HS512"`},
		"HS256 without a secret":        {Config{JWKSURL: address, Algorithms: []string{"HS256", "RS256"}}, "Auth.Algorithms: HS256 needs Auth.Secret"},
		"RS256 without keys":            {Config{Secret: testSecret, Algorithms: []string{"HS256", "RS256"}}, "Auth.Algorithms: RS256 needs Auth.JWKSFile or Auth.JWKSURL"},
		"a secret for nothing":          {Config{Secret: testSecret, JWKSURL: address, Algorithms: []string{"RS256"}}, "Auth.Algorithms: add HS256"},
		"keys for nothing":              {Config{Secret: testSecret, JWKSURL: address, Algorithms: []string{"HS256"}}, "Auth.Algorithms: add RS256"},
		"an empty audience":             {Config{Secret: testSecret, Audience: []string{"a", ""}}, "Auth.Audience: "},
		"a refresh below the cool-down": {Config{JWKSURL: address, JWKSRefresh: time.Second, JWKSCooldown: time.Minute}, "Auth.JWKSRefresh: want at least Auth.JWKSCooldown (1m0s), have 1s"},
		"a refresh before now":          {Config{JWKSURL: address, JWKSRefresh: -1}, "Auth.JWKSRefresh: want more than 0"},
		"a cool-down before now":        {Config{JWKSURL: address, JWKSCooldown: -1}, "Auth.JWKSCooldown: want more than 0"},
		"a timeout before now":          {Config{JWKSURL: address, JWKSTimeout: -1}, "Auth.JWKSTimeout: want more than 0"},
		"a leeway before now":           {Config{Secret: testSecret, Leeway: -1}, "Auth.Leeway: want 0 or more"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := c.cfg.Validate()
			if c.say == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.say)
			require.NotContains(t, err.Error(), "sesame")
		})
	}
}

func TestTheUsualAlgorithms(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"HS256"}, Config{Secret: testSecret}.withDefaults().Algorithms)
	require.Equal(t, []string{"RS256", "ES256", "EdDSA"}, Config{JWKSFile: "k"}.withDefaults().Algorithms)
	require.Equal(t, []string{"HS256", "RS256", "ES256", "EdDSA"}, Config{Secret: testSecret, JWKSURL: "u"}.withDefaults().Algorithms)
}
