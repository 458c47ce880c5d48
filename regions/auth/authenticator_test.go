package auth

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

const hs256Header = `{"alg":"HS256"}`

func unixIn(d time.Duration) int64 { return time.Now().Add(d).Unix() }

// R2
func TestIdentifyReadsAuthorizationHeader(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	good := userToken(t, "alice")
	for name, c := range map[string]struct {
		header []string
		want   error // nil: the token is accepted for alice
	}{
		"valid token":              {header: []string{"Bearer " + good}},
		"lower-case scheme":        {header: []string{"bearer " + good}},
		"surrounding spaces":       {header: []string{"Bearer   " + good + " "}},
		"no header":                {want: errNoToken},
		"empty header":             {header: []string{""}, want: errNoToken},
		"Basic scheme":             {header: []string{"Basic YTpi"}, want: errNoToken},
		"no token":                 {header: []string{"Bearer "}, want: errNoToken},
		"no scheme":                {header: []string{good}, want: errNoToken},
		"tab after scheme":         {header: []string{"Bearer\t" + good}, want: errNoToken},
		"two headers":              {header: []string{"Bearer " + good, "Bearer " + good}, want: errManyTokens},
		"two tokens in one header": {header: []string{"Bearer " + good + ", Bearer " + good}, want: errMalformed},
		"space in token":           {header: []string{"Bearer " + good[:50] + " " + good[50:]}, want: errMalformed},
		"line break in token":      {header: []string{"Bearer " + good[:50] + "\r\n" + good[50:]}, want: errMalformed},
		"trailing line break":      {header: []string{"Bearer " + good + "\n"}, want: errMalformed},
		"leading no-break space":   {header: []string{"Bearer \u00a0" + good}, want: errMalformed},
		"base64 padding":           {header: []string{"Bearer " + good + "="}, want: errMalformed},
		"not a JWT":                {header: []string{"Bearer rubbish"}, want: errMalformed},
		"only dots":                {header: []string{"Bearer .."}, want: errMalformed},
		"four parts":               {header: []string{"Bearer " + good + ".e30"}, want: errMalformed},
		"16 KiB token":             {header: []string{"Bearer " + hs256Token(t, aliceClaims(`"pad":"`+strings.Repeat("a", 16<<10)+`"`))}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			caller, err := a.Identify(t.Context(), http.Header{"Authorization": c.header})
			require.Equal(t, c.want, err)
			if c.want == nil {
				require.Equal(t, storage.UserID("alice"), caller.User)
			}
		})
	}
}

func hs256Token(t *testing.T, payload string) string {
	t.Helper()
	return testSigners().secret.sign(t, hs256Header, payload)
}

func TestIdentifyChecksClaims(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Leeway: 5 * time.Minute})
	hour := unixIn(time.Hour)
	for name, c := range map[string]struct {
		payload string
		want    error // nil: the token is accepted for alice
	}{
		"exp with fraction":         {payload: fmt.Sprintf(`{"sub":"alice","exp":%d.5}`, hour)},
		"exp with exponent":         {payload: `{"sub":"alice","exp":2.5e11}`},
		"exp at end of year 9999":   {payload: `{"sub":"alice","exp":253402300799}`},
		"expired within leeway":     {payload: fmt.Sprintf(`{"sub":"alice","exp":%d}`, unixIn(-time.Minute))},
		"nbf and iat within leeway": {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":%d,"nbf":%[2]d}`, hour, unixIn(time.Minute))},
		"expired":                   {payload: fmt.Sprintf(`{"sub":"alice","exp":%d}`, unixIn(-10*time.Minute)), want: errExpired},
		"exp is minus zero":         {payload: `{"sub":"alice","exp":-0}`, want: errExpired},
		"not valid yet":             {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"nbf":%d}`, hour, unixIn(10*time.Minute)), want: errNotYetValid},
		"issued in the future":      {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":%d}`, hour, unixIn(10*time.Minute)), want: errNotYetValid},
		"no exp":                    {payload: `{"sub":"alice"}`, want: errNoExpiry},
		"upper-case EXP":            {payload: fmt.Sprintf(`{"sub":"alice","EXP":%d}`, hour), want: errNoExpiry},
		"exp is null":               {payload: `{"sub":"alice","exp":null}`, want: errBadTime},
		"exp is a string":           {payload: fmt.Sprintf(`{"sub":"alice","exp":"%d"}`, hour), want: errBadTime},
		"exp before 1970":           {payload: `{"sub":"alice","exp":-1}`, want: errBadTime},
		"exp in year 10000":         {payload: `{"sub":"alice","exp":253402300800}`, want: errBadTime},
		"exp overflows 64 bits":     {payload: `{"sub":"alice","exp":18446744075505597616}`, want: errBadTime},
		"exp overflows float64":     {payload: `{"sub":"alice","exp":1e400}`, want: errBadTime},
		"nbf before 1970":           {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"nbf":-1}`, hour), want: errBadTime},
		"iat is an array":           {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":[]}`, hour), want: errBadTime},
		"sub is a number":           {payload: fmt.Sprintf(`{"sub":7,"exp":%d}`, hour), want: errBadClaims},
		"sub is null":               {payload: fmt.Sprintf(`{"sub":null,"exp":%d}`, hour), want: errBadClaims},
		"duplicate sub":             {payload: aliceClaims(`"sub":"bob"`), want: errDuplicate},
		"duplicate sub, escaped":    {payload: aliceClaims(`"s\u0075b":"bob"`), want: errDuplicate},
		"names are case-sensitive":  {payload: aliceClaims(`"SUB":"bob","Exp":1`)},
		"aud is not configured":     {payload: aliceClaims(`"aud":["a","b"]`)},
		"aud holds a number":        {payload: aliceClaims(`"aud":[1]`), want: errBadClaims},
		"iss is an array":           {payload: aliceClaims(`"iss":["a"]`), want: errBadClaims},
		"scope is a number":         {payload: aliceClaims(`"scope":7`), want: errBadScopes},
		"scp is an object":          {payload: aliceClaims(`"scp":{}`), want: errBadScopes},
		"payload is an array":       {payload: `["alice"]`, want: errMalformed},
		"lone surrogate in name":    {payload: aliceClaims(`"name":"a\ud800"`)},
		"lone surrogate in sub":     {payload: `{"sub":"a\ud800","exp":9999999999}`, want: errBadClaims},
		"two objects":               {payload: aliceClaims() + `{}`, want: errMalformed},
		"truncated":                 {payload: strings.TrimSuffix(aliceClaims(), "}"), want: errMalformed},
		"not JSON":                  {payload: `{sub:"alice"}`, want: errMalformed},
		"not UTF-8":                 {payload: aliceClaims("\"x\":\"\xff\""), want: errMalformed},
		"empty payload":             {payload: ``, want: errMalformed},
		"deep nesting":              {payload: aliceClaims(`"x":` + strings.Repeat("[", 2000) + strings.Repeat("]", 2000))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			caller, err := a.Identify(t.Context(), bearer(hs256Token(t, c.payload)))
			require.Equal(t, c.want, err)
			if c.want == nil {
				require.Equal(t, storage.UserID("alice"), caller.User)
			}
		})
	}
}

func TestIdentifyReturnsUserAndScopes(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	for name, c := range map[string]struct {
		claims string
		want   Caller
	}{
		"user":                   {`"sub":"a|b"`, Caller{Subject: "a|b", User: "a|b"}},
		"no user":                {`"x":1`, Caller{}},
		"slash in sub":           {`"sub":"a/b"`, Caller{Subject: "a/b", User: "a!2Fb"}},
		"sub too long":           {`"sub":"` + strings.Repeat("a", 256) + `"`, Caller{Subject: strings.Repeat("a", 256)}},
		"zero byte in sub":       {`"sub":"a\u0000"`, Caller{Subject: "a\x00", User: "a!00"}},
		"scopes in a string":     {`"scope":"likewise:admin x"`, Caller{Scopes: []string{ScopeAdmin, "x"}}},
		"empty scope string":     {`"scope":""`, Caller{Scopes: []string{""}}},
		"scopes in an array":     {`"scp":["x","likewise:service"]`, Caller{Scopes: []string{"x", ScopeService}}},
		"scope and scp":          {`"scope":"x","scp":"y"`, Caller{Scopes: []string{"x", "y"}}},
		"space in array element": {`"scp":["x likewise:admin"]`, Caller{Scopes: []string{"x likewise:admin"}}},
		"upper-case scope":       {`"scope":"LIKEWISE:ADMIN"`, Caller{Scopes: []string{"LIKEWISE:ADMIN"}}},
		"tab is no separator":    {`"scope":"x\tlikewise:admin"`, Caller{Scopes: []string{"x\tlikewise:admin"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			token := hs256Token(t, fmt.Sprintf(`{"exp":%d,%s}`, unixIn(time.Hour), c.claims))
			caller, err := a.Identify(t.Context(), bearer(token))
			require.NoError(t, err)
			require.Equal(t, c.want, caller)
			require.Equal(t, name == "scopes in a string", caller.HasScope(ScopeAdmin))
		})
	}
}

func TestIdentifyChecksTokenHeader(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	for name, c := range map[string]struct {
		header string
		want   error
	}{
		"typ JWT":                  {header: `{"alg":"HS256","typ":"JWT"}`},
		"typ at+jwt":               {header: `{"alg":"HS256","typ":"application/AT+JWT"}`},
		"kid is ignored for HS256": {header: `{"alg":"HS256","kid":"../../x"}`},
		"names are case-sensitive": {header: `{"alg":"HS256","ALG":"none","Crit":["x"]}`},
		"typ logout+jwt":           {header: `{"alg":"HS256","typ":"logout+jwt"}`, want: errType},
		"typ is null":              {header: `{"alg":"HS256","typ":null}`, want: errType},
		"crit":                     {header: `{"alg":"HS256","crit":["exp"],"exp":1}`, want: errCritical},
		"crit is empty":            {header: `{"alg":"HS256","crit":[]}`, want: errCritical},
		"crit is null":             {header: `{"alg":"HS256","crit":null}`, want: errCritical},
		"unencoded payload":        {header: `{"alg":"HS256","b64":false,"crit":["b64"]}`, want: errCritical},
		"duplicate alg":            {header: `{"alg":"none","alg":"HS256"}`, want: errDuplicate},
		"no alg":                   {header: `{"typ":"JWT"}`, want: errMalformed},
		"upper-case ALG":           {header: `{"ALG":"HS256"}`, want: errMalformed},
		"alg is null":              {header: `{"alg":null}`, want: errMalformed},
		"alg is an array":          {header: `{"alg":["HS256"]}`, want: errMalformed},
		"deep nesting":             {header: `{"alg":"HS256","x":` + strings.Repeat("[", 99) + strings.Repeat("]", 99) + `}`, want: errMalformed},
		"kid is a number":          {header: `{"alg":"HS256","kid":1}`, want: errMalformed},
		"alg with trailing space":  {header: `{"alg":"HS256 "}`, want: a.errs.algorithm},
		"alg in lower case":        {header: `{"alg":"hs256"}`, want: a.errs.algorithm},
		"alg is empty":             {header: `{"alg":""}`, want: a.errs.algorithm},
		"alg none":                 {header: `{"alg":"none"}`, want: a.errs.algorithm},
		"alg nOnE":                 {header: `{"alg":"nOnE"}`, want: a.errs.algorithm},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := a.Identify(t.Context(), bearer(testSigners().secret.sign(t, c.header, aliceClaims())))
			require.Equal(t, c.want, err)
		})
	}
}

func TestIdentifyChecksHMAC(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	keys, good := testSigners(), strings.Split(userToken(t, "alice"), ".")
	none := signer{jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType}
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"wrong secret":               {keys.otherSecret.sign(t, hs256Header, aliceClaims()), errBadSignature},
		"wrong secret and expired":   {keys.otherSecret.sign(t, hs256Header, `{"sub":"alice","exp":1}`), errBadSignature},
		"signature of another token": {swapSignature(t), errBadSignature},
		"no signature":               {good[0] + "." + good[1] + ".", errBadSignature},
		"truncated signature":        {good[0] + "." + good[1] + "." + good[2][:32], errBadSignature}, // 32 characters are valid base64
		"unsigned, alg none":         {none.sign(t, `{"alg":"none"}`, aliceClaims()), a.errs.algorithm},
		"unsigned, alg HS256":        {none.sign(t, hs256Header, aliceClaims()), errBadSignature},
		"RS256 without a key set":    {keys.rsa.issue(t, "r"), a.errs.algorithm},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireRejected(t, c.want, a, c.token)
		})
	}
}

// The last character of a signature has unused bits. Changing those bits must not give a second valid token.
func TestIdentifyRejectsNonCanonicalEncoding(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	token := userToken(t, "alice")
	require.True(t, a.accepts(t, token))
	for _, last := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_=" {
		if other := token[:len(token)-1] + string(last); other != token {
			require.False(t, a.accepts(t, other), "%c", last)
		}
	}
}

// The tokens have the right secret but use HS384 and HS512. The node accepts only HS256.
func TestIdentifyRejectsUnconfiguredAlgorithm(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	for _, method := range []jwt.SigningMethod{jwt.SigningMethodHS384, jwt.SigningMethodHS512} {
		_, err := a.Identify(t.Context(), bearer(testSigners().secret.withMethod(method).issue(t, "k")))
		requireGuard(t, err != nil, "an unconfigured algorithm is rejected")
		if guarded {
			require.Equal(t, a.errs.algorithm, err)
			require.ErrorContains(t, err, "HS256")
		}
	}
}

func TestIdentifyChecksAudience(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Audience: []string{"likes", "likes.example"}})
	for claim, good := range map[string]bool{
		`"aud":"likes"`:               true,
		`"aud":["x","likes.example"]`: true,
		`"aud":"x"`:                   false,
		`"aud":"LIKES"`:               false,
		`"aud":"likes likes.example"`: false,
		`"aud":[]`:                    false,
		`"AUD":"likes"`:               false,
		`"x":"likes"`:                 false,
	} {
		_, err := a.Identify(t.Context(), bearer(hs256Token(t, aliceClaims(claim))))
		if good {
			require.NoError(t, err, claim)
			continue
		}
		requireGuard(t, err != nil, "a token for another service is rejected: "+claim)
		if guarded {
			require.Equal(t, a.errs.audience, err)
			require.ErrorContains(t, err, `"likes" or "likes.example"`)
		}
	}
}

func TestIdentifyChecksIssuer(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret, Issuer: "https://issuer.example"})
	require.True(t, a.accepts(t, hs256Token(t, aliceClaims(`"iss":"https://issuer.example"`))))
	for _, claim := range []string{`"iss":"https://issuer.example/"`, `"iss":"HTTPS://issuer.example"`, `"iss":""`, `"x":1`} {
		requireRejected(t, a.errs.issuer, a, hs256Token(t, aliceClaims(claim)))
	}
	require.ErrorContains(t, a.errs.issuer, "https://issuer.example")
}

// swapSignature returns alice's token with the signature of bob's token.
func swapSignature(t *testing.T) string {
	t.Helper()
	alice, bob := strings.Split(userToken(t, "alice"), "."), strings.Split(userToken(t, "bob"), ".")
	return strings.Join([]string{alice[0], alice[1], bob[2]}, ".")
}

func TestTokenCacheHonorsExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, token := newAuthenticator(t, Config{Secret: testSecret}), userToken(t, "alice")
		require.True(t, a.accepts(t, token))
		_, cached := a.cache.GetIfPresent(hashToken(token))
		require.True(t, cached)
		sleep(time.Hour + 29*time.Second)
		require.True(t, a.accepts(t, token), "the default leeway is 30 s")
		sleep(time.Second)
		requireRejected(t, errExpired, a, token)
	})
}

// The cache is limited in bytes, not in entries, so large tokens cannot exhaust the memory.
func TestTokenCacheSizeIsBounded(t *testing.T) {
	t.Parallel()
	a := newAuthenticator(t, Config{Secret: testSecret})
	const tokenBytes = 32 << 10
	large := verifiedToken{caller: Caller{Scopes: []string{strings.Repeat("a", tokenBytes)}}}
	for i := range 2 * maxCacheBytes / tokenBytes {
		a.cache.Set(hashToken(fmt.Sprintf("token-%d", i)), large)
	}
	a.cache.CleanUp()
	require.LessOrEqual(t, a.cache.EstimatedSize(), maxCacheBytes/tokenBytes)
	require.NotZero(t, a.cache.EstimatedSize())
}
