package auth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestConfigValidate(t *testing.T) {
	t.Parallel()
	const keysURL = "https://issuer.example/jwks.json"
	for name, c := range map[string]struct {
		cfg  Config
		want string // a part of the error; empty if cfg is valid
	}{
		"secret":                    {cfg: Config{Secret: testSecret}},
		"file":                      {cfg: Config{JWKSFile: "keys.json"}},
		"https URL":                 {cfg: Config{JWKSURL: keysURL}},
		"http on 127.0.0.1":         {cfg: Config{JWKSURL: "http://127.0.0.1:1/"}},
		"http on localhost":         {cfg: Config{JWKSURL: "http://localhost/"}},
		"http on ::1":               {cfg: Config{JWKSURL: "http://[::1]:1/"}},
		"secret, file and URL":      {cfg: Config{Secret: testSecret, JWKSFile: "keys.json", JWKSURL: keysURL, Algorithms: []string{"HS256", "PS512", "ES384"}}},
		"short refresh":             {cfg: Config{JWKSURL: keysURL, JWKSRefresh: time.Second}},
		"no secret or key set":      {Config{}, "--jwt-secret: missing: a node needs it, or --jwks-file, or --jwks-url"},
		"short secret":              {Config{Secret: testSecret[:31]}, "--jwt-secret: want at least 32 bytes, have 31"},
		"URL without scheme":        {Config{JWKSURL: "issuer.example/jwks.json"}, "--jwks-url: want a URL such as"},
		"unparsable URL":            {Config{JWKSURL: "https://me:sesame@%zz"}, "--jwks-url: want a URL such as"},
		"http on a remote host":     {Config{JWKSURL: "http://me:sesame@issuer.example/"}, "--jwks-url: want https://"},
		"http on localhost.example": {Config{JWKSURL: "http://localhost.example/"}, "--jwks-url: want https://"},
		"file URL":                  {Config{JWKSURL: "file://localhost/keys.json"}, "--jwks-url: want https://"},
		"algorithm none":            {Config{Secret: testSecret, Algorithms: []string{"HS256", "none"}}, `--jwt-algorithms: want some of ES256, ES384, ES512, EdDSA, HS256, PS256, PS384, PS512, RS256, RS384, RS512, have "none"`},
		"algorithm HS512":           {Config{Secret: testSecret, Algorithms: []string{"HS256", "HS512"}}, `have "HS512"`},
		"HS256 without a secret":    {Config{JWKSURL: keysURL, Algorithms: []string{"HS256", "RS256"}}, "--jwt-algorithms: HS256 needs --jwt-secret"},
		"RS256 without keys":        {Config{Secret: testSecret, Algorithms: []string{"HS256", "RS256"}}, "--jwt-algorithms: RS256 needs --jwks-file or --jwks-url"},
		"secret without HS256":      {Config{Secret: testSecret, JWKSURL: keysURL, Algorithms: []string{"RS256"}}, "--jwt-algorithms: add HS256"},
		"key set with only HS256":   {Config{Secret: testSecret, JWKSURL: keysURL, Algorithms: []string{"HS256"}}, "--jwt-algorithms: add RS256"},
		"empty audience":            {Config{Secret: testSecret, Audience: []string{"a", ""}}, "--jwt-audience: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := c.cfg.Validate()
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			require.NotContains(t, err.Error(), "sesame", "the error reveals the password of the URL")
			_, err = New(c.cfg, zap.NewNop(), nil)
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestConfigDefaultAlgorithms(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"HS256"}, Config{Secret: testSecret}.withDefaults().Algorithms)
	require.Equal(t, []string{"RS256", "ES256", "EdDSA"}, Config{JWKSFile: "k"}.withDefaults().Algorithms)
	require.Equal(t, []string{"HS256", "RS256", "ES256", "EdDSA"}, Config{Secret: testSecret, JWKSURL: "u"}.withDefaults().Algorithms)
}
