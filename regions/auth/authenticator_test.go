package auth

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

const header256 = `{"alg":"HS256"}`

func inSeconds(d time.Duration) int64 { return time.Now().Add(d).Unix() }

// R2
func TestWhichHeadersAreRead(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	good := mint(t, "alice")
	for name, c := range map[string]struct {
		header []string
		want   error // nil: it is alice
	}{
		"a good token":           {header: []string{"Bearer " + good}},
		"a scheme in lower case": {header: []string{"bearer " + good}},
		"spaces around":          {header: []string{"Bearer   " + good + " "}},
		"no header":              {want: errNoToken},
		"an empty header":        {header: []string{""}, want: errNoToken},
		"another scheme":         {header: []string{"Basic YTpi"}, want: errNoToken},
		"no token":               {header: []string{"Bearer "}, want: errNoToken},
		"a token alone":          {header: []string{good}, want: errNoToken},
		"a tab for a space":      {header: []string{"Bearer\t" + good}, want: errNoToken},
		"two headers":            {header: []string{"Bearer " + good, "Bearer " + good}, want: errManyTokens},
		"two in one header":      {header: []string{"Bearer " + good + ", Bearer " + good}, want: errMalformed},
		"a space inside":         {header: []string{"Bearer " + good[:50] + " " + good[50:]}, want: errMalformed},
		"a line break inside":    {header: []string{"Bearer " + good[:50] + "\r\n" + good[50:]}, want: errMalformed},
		"a line break behind":    {header: []string{"Bearer " + good + "\n"}, want: errMalformed},
		"a wide space before":    {header: []string{"Bearer \u00a0" + good}, want: errMalformed},
		"padded":                 {header: []string{"Bearer " + good + "="}, want: errMalformed},
		"rubbish":                {header: []string{"Bearer rubbish"}, want: errMalformed},
		"only dots":              {header: []string{"Bearer .."}, want: errMalformed},
		"four parts":             {header: []string{"Bearer " + good + ".e30"}, want: errMalformed},
		"long":                   {header: []string{"Bearer " + hs256Token(t, aliceClaims(`"pad":"`+strings.Repeat("a", maxHeaderBytes/2)+`"`))}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			who, err := auth.Identify(t.Context(), http.Header{"Authorization": c.header})
			require.Equal(t, c.want, err)
			if c.want == nil {
				require.Equal(t, storage.UserID("alice"), who.User)
			}
		})
	}
}

func hs256Token(t *testing.T, payload string) string {
	t.Helper()
	return testSigners().secret.sign(t, header256, payload)
}

// A token that is signed is not yet one that counts.
func TestWhichClaimsCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret, Leeway: 5 * time.Minute})
	hour := inSeconds(time.Hour)
	for name, c := range map[string]struct {
		payload string
		want    error // nil: it is alice
	}{
		"a fraction":                  {payload: fmt.Sprintf(`{"sub":"alice","exp":%d.5}`, hour)},
		"an exponent":                 {payload: `{"sub":"alice","exp":2.5e11}`},
		"the last second":             {payload: `{"sub":"alice","exp":253402300799}`},
		"just expired":                {payload: fmt.Sprintf(`{"sub":"alice","exp":%d}`, inSeconds(-time.Minute))},
		"a clock a little ahead":      {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":%d,"nbf":%[2]d}`, hour, inSeconds(time.Minute))},
		"expired":                     {payload: fmt.Sprintf(`{"sub":"alice","exp":%d}`, inSeconds(-10*time.Minute)), want: errExpired},
		"expired in 1970":             {payload: `{"sub":"alice","exp":-0}`, want: errExpired},
		"not valid yet":               {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"nbf":%d}`, hour, inSeconds(10*time.Minute)), want: errNotYetValid},
		"issued in the future":        {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":%d}`, hour, inSeconds(10*time.Minute)), want: errNotYetValid},
		"without expiry":              {payload: `{"sub":"alice"}`, want: errNoExpiry},
		"an expiry in capitals":       {payload: fmt.Sprintf(`{"sub":"alice","EXP":%d}`, hour), want: errNoExpiry},
		"an expiry that is null":      {payload: `{"sub":"alice","exp":null}`, want: errBadTime},
		"an expiry in quotes":         {payload: fmt.Sprintf(`{"sub":"alice","exp":"%d"}`, hour), want: errBadTime},
		"an expiry before 1970":       {payload: `{"sub":"alice","exp":-1}`, want: errBadTime},
		"an expiry in the year 10000": {payload: `{"sub":"alice","exp":253402300800}`, want: errBadTime},
		"an expiry that wraps":        {payload: `{"sub":"alice","exp":18446744075505597616}`, want: errBadTime},
		"an expiry beyond numbers":    {payload: `{"sub":"alice","exp":1e400}`, want: errBadTime},
		"valid from before 1970":      {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"nbf":-1}`, hour), want: errBadTime},
		"issued at no time":           {payload: fmt.Sprintf(`{"sub":"alice","exp":%d,"iat":[]}`, hour), want: errBadTime},
		"a user that is a number":     {payload: fmt.Sprintf(`{"sub":7,"exp":%d}`, hour), want: errBadClaims},
		"a user that is null":         {payload: fmt.Sprintf(`{"sub":null,"exp":%d}`, hour), want: errBadClaims},
		"a user twice":                {payload: aliceClaims(`"sub":"bob"`), want: errDuplicate},
		"a user twice, once escaped":  {payload: aliceClaims(`"s\u0075b":"bob"`), want: errDuplicate},
		"another case is no claim":    {payload: aliceClaims(`"SUB":"bob","Exp":1`)},
		"an audience for anybody":     {payload: aliceClaims(`"aud":["a","b"]`)},
		"an audience of numbers":      {payload: aliceClaims(`"aud":[1]`), want: errBadClaims},
		"an issuer that is a list":    {payload: aliceClaims(`"iss":["a"]`), want: errBadClaims},
		"scopes that are a number":    {payload: aliceClaims(`"scope":7`), want: errBadScopes},
		"scopes that are an object":   {payload: aliceClaims(`"scp":{}`), want: errBadScopes},
		"no object":                   {payload: `["alice"]`, want: errMalformed},
		"half a character":            {payload: aliceClaims(`"name":"a\ud800"`)},
		"half a character of a user":  {payload: `{"sub":"a\ud800","exp":9999999999}`, want: errBadClaims},
		"two objects":                 {payload: aliceClaims() + `{}`, want: errMalformed},
		"cut off":                     {payload: strings.TrimSuffix(aliceClaims(), "}"), want: errMalformed},
		"not JSON":                    {payload: `{sub:"alice"}`, want: errMalformed},
		"not UTF-8":                   {payload: aliceClaims("\"x\":\"\xff\""), want: errMalformed},
		"nothing":                     {payload: ``, want: errMalformed},
		"deep":                        {payload: aliceClaims(`"x":` + strings.Repeat("[", 2000) + strings.Repeat("]", 2000))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			who, err := auth.Identify(t.Context(), bearerOf(hs256Token(t, c.payload)))
			require.Equal(t, c.want, err)
			if c.want == nil {
				require.Equal(t, storage.UserID("alice"), who.User)
			}
		})
	}
}

func TestWhomATokenNames(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	for name, c := range map[string]struct {
		claims string
		want   Caller
	}{
		"a user":                   {`"sub":"a|b"`, Caller{Subject: "a|b", User: "a|b"}},
		"nobody":                   {`"x":1`, Caller{}},
		"a slash":                  {`"sub":"a/b"`, Caller{Subject: "a/b", User: "a!2Fb"}},
		"256 characters":           {`"sub":"` + strings.Repeat("a", 256) + `"`, Caller{Subject: strings.Repeat("a", 256)}},
		"a zero byte":              {`"sub":"a\u0000"`, Caller{Subject: "a\x00", User: "a!00"}},
		"scopes in a string":       {`"scope":"likewise:admin x"`, Caller{Scopes: []string{ScopeAdmin, "x"}}},
		"no scopes in a string":    {`"scope":""`, Caller{Scopes: []string{""}}},
		"scopes in an array":       {`"scp":["x","likewise:service"]`, Caller{Scopes: []string{"x", ScopeService}}},
		"scopes in both":           {`"scope":"x","scp":"y"`, Caller{Scopes: []string{"x", "y"}}},
		"one scope with a space":   {`"scp":["x likewise:admin"]`, Caller{Scopes: []string{"x likewise:admin"}}},
		"a scope in other letters": {`"scope":"LIKEWISE:ADMIN"`, Caller{Scopes: []string{"LIKEWISE:ADMIN"}}},
		"scopes behind a tab":      {`"scope":"x\tlikewise:admin"`, Caller{Scopes: []string{"x\tlikewise:admin"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			token := hs256Token(t, fmt.Sprintf(`{"exp":%d,%s}`, inSeconds(time.Hour), c.claims))
			who, err := auth.Identify(t.Context(), bearerOf(token))
			require.NoError(t, err)
			require.Equal(t, c.want, who)
			require.Equal(t, strings.HasPrefix(name, "scopes in a string"), who.HasScope(ScopeAdmin))
		})
	}
}

func TestWhichHeadersOfTokensCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	for name, c := range map[string]struct {
		header string
		want   error
	}{
		"a type":                        {header: `{"alg":"HS256","typ":"JWT"}`},
		"an access token":               {header: `{"alg":"HS256","typ":"application/AT+JWT"}`},
		"a key's name":                  {header: `{"alg":"HS256","kid":"../../x"}`},
		"another case is no field":      {header: `{"alg":"HS256","ALG":"none","Crit":["x"]}`},
		"a logout token":                {header: `{"alg":"HS256","typ":"logout+jwt"}`, want: errType},
		"a type that is null":           {header: `{"alg":"HS256","typ":null}`, want: errType},
		"an extension":                  {header: `{"alg":"HS256","crit":["exp"],"exp":1}`, want: errCritical},
		"an extension of no content":    {header: `{"alg":"HS256","crit":[]}`, want: errCritical},
		"an extension that is null":     {header: `{"alg":"HS256","crit":null}`, want: errCritical},
		"a payload that is not encoded": {header: `{"alg":"HS256","b64":false,"crit":["b64"]}`, want: errCritical},
		"two algorithms":                {header: `{"alg":"none","alg":"HS256"}`, want: errDuplicate},
		"no algorithm named":            {header: `{"typ":"JWT"}`, want: errMalformed},
		"an algorithm in capitals only": {header: `{"ALG":"HS256"}`, want: errMalformed},
		"an algorithm that is null":     {header: `{"alg":null}`, want: errMalformed},
		"algorithms in a list":          {header: `{"alg":["HS256"]}`, want: errMalformed},
		"a key's name that is a number": {header: `{"alg":"HS256","kid":1}`, want: errMalformed},
		"an algorithm with a space":     {header: `{"alg":"HS256 "}`, want: auth.errs.algorithm},
		"an algorithm in lower case":    {header: `{"alg":"hs256"}`, want: auth.errs.algorithm},
		"an empty algorithm":            {header: `{"alg":""}`, want: auth.errs.algorithm},
		"none":                          {header: `{"alg":"none"}`, want: auth.errs.algorithm},
		"none in other letters":         {header: `{"alg":"nOnE"}`, want: auth.errs.algorithm},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := auth.Identify(t.Context(), bearerOf(testSigners().secret.sign(t, c.header, aliceClaims())))
			require.Equal(t, c.want, err)
		})
	}
}

func TestWhoseSignaturesCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	keys, good := testSigners(), strings.Split(mint(t, "alice"), ".")
	none := signer{jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType}
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"another secret":             {keys.otherSecret.sign(t, header256, aliceClaims()), errBadSignature},
		"another secret, expired":    {keys.otherSecret.sign(t, header256, `{"sub":"alice","exp":1}`), errBadSignature},
		"a payload that was changed": {forge(t), errBadSignature},
		"no signature":               {good[0] + "." + good[1] + ".", errBadSignature},
		"half a signature":           {strings.Join(good, ".")[:len(strings.Join(good, "."))-11], errBadSignature}, // 32 characters: 24 whole bytes
		"unsigned":                   {none.sign(t, `{"alg":"none"}`, aliceClaims()), auth.errs.algorithm},
		"unsigned, by another name":  {none.sign(t, header256, aliceClaims()), errBadSignature},
		"keys that are not asked":    {keys.rsa.issue(t, "r"), auth.errs.algorithm},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireRefused(t, c.want, auth, c.token)
		})
	}
}

// A signature has one spelling, so nobody can make two tokens out of one.
func TestATokenHasOneSpelling(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	token := mint(t, "alice")
	require.True(t, auth.accepts(t, token))
	for _, last := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_=" {
		if other := token[:len(token)-1] + string(last); other != token {
			require.False(t, auth.accepts(t, other), "%c", last)
		}
	}
}

// Negative control: algorithms that nobody has pinned, signed with our own secret.
func TestOnlyPinnedAlgorithmsCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	for _, method := range []jwt.SigningMethod{jwt.SigningMethodHS384, jwt.SigningMethodHS512} {
		_, err := auth.Identify(t.Context(), bearerOf(testSigners().secret.by(method).issue(t, "k")))
		requireGuard(t, err != nil, "an algorithm that is not pinned is refused")
		if guarded {
			require.Equal(t, auth.errs.algorithm, err)
			require.ErrorContains(t, err, "HS256")
		}
	}
}

// Negative control: an audience that nobody asks for.
func TestOnlyTokensForUsCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret, Audience: []string{"likes", "likes.example"}})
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
		_, err := auth.Identify(t.Context(), bearerOf(hs256Token(t, aliceClaims(claim))))
		if good {
			require.NoError(t, err, claim)
			continue
		}
		requireGuard(t, err != nil, "a token for another service is refused: "+claim)
		if guarded {
			require.Equal(t, auth.errs.audience, err)
			require.ErrorContains(t, err, `"likes" or "likes.example"`)
		}
	}
}

func TestOnlyTokensOfTheIssuerCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret, Issuer: "https://issuer.example"})
	require.True(t, auth.accepts(t, hs256Token(t, aliceClaims(`"iss":"https://issuer.example"`))))
	for _, claim := range []string{`"iss":"https://issuer.example/"`, `"iss":"HTTPS://issuer.example"`, `"iss":""`, `"x":1`} {
		requireRefused(t, auth.errs.issuer, auth, hs256Token(t, aliceClaims(claim)))
	}
	require.ErrorContains(t, auth.errs.issuer, "https://issuer.example")
}

// forge puts alice's claims over bob's signature.
func forge(t *testing.T) string {
	t.Helper()
	alice, bob := strings.Split(mint(t, "alice"), "."), strings.Split(mint(t, "bob"), ".")
	return strings.Join([]string{alice[0], alice[1], bob[2]}, ".")
}

func TestARememberedTokenStillExpires(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	token := mint(t, "alice")
	require.True(t, auth.accepts(t, token))
	_, ok := auth.cache.GetIfPresent(hashToken(token))
	require.True(t, ok)
	auth.cache.Set(hashToken(token), verifiedToken{caller: Caller{User: "alice"}, expires: time.Now().Add(-31 * time.Second)})
	requireRefused(t, errExpired, auth, token)
}

// What is remembered is bounded by its size, not by the number of tokens.
func TestTheMemoryForTokensIsBounded(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret})
	large := verifiedToken{caller: Caller{Scopes: []string{strings.Repeat("a", maxHeaderBytes)}}}
	for i := range 2 * maxCacheBytes / maxHeaderBytes {
		auth.cache.Set(hashToken(fmt.Sprintf("token-%d", i)), large)
	}
	auth.cache.CleanUp()
	require.LessOrEqual(t, auth.cache.EstimatedSize(), maxCacheBytes/maxHeaderBytes)
	require.NotZero(t, auth.cache.EstimatedSize())
}

func TestMintTokenRefusesWhatNoNodeAccepts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		secret []byte
		claims Claims
		ttl    time.Duration
	}{
		"a short secret":     {testSecret[:31], Claims{Subject: "alice"}, time.Hour},
		"a bad user":         {testSecret, Claims{Subject: "\xff"}, time.Hour},
		"a bad user, scopes": {testSecret, Claims{Subject: "\xff", Scopes: []string{ScopeAdmin}}, time.Hour},
		"nobody":             {testSecret, Claims{}, time.Hour},
		"an unnamed admin":   {testSecret, Claims{Scopes: []string{ScopeAdmin}}, time.Hour},
		"two scopes in one":  {testSecret, Claims{Subject: "alice", Scopes: []string{"a b"}}, time.Hour},
		"an empty scope":     {testSecret, Claims{Subject: "alice", Scopes: []string{""}}, time.Hour},
		"no lifetime":        {testSecret, Claims{Subject: "alice"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := IssueToken(c.secret, c.claims, c.ttl)
			require.ErrorContains(t, err, "issue a token: ")
		})
	}
}

func TestMintedTokensCount(t *testing.T) {
	t.Parallel()
	auth := newTestAuth(t, Config{Secret: testSecret, Issuer: "us", Audience: []string{"likes"}})
	token, err := IssueToken(testSecret, Claims{
		Subject: "alice", Scopes: []string{ScopeService, ScopeAdmin}, Issuer: "us", Audience: []string{"likes", "more"},
	}, time.Millisecond)
	require.NoError(t, err)
	who, err := auth.Identify(t.Context(), bearerOf(token))
	require.NoError(t, err)
	require.Equal(t, Caller{Subject: "alice", User: "alice", Scopes: []string{ScopeService, ScopeAdmin}}, who)
}
