package lab

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const local = "127.0.0.1:8079"

type request struct{ method, path, host, remote, token, body string }

func (q request) send() *httptest.ResponseRecorder {
	r := httptest.NewRequest(q.method, q.path, strings.NewReader(q.body))
	r.Host, r.RemoteAddr = q.host, q.remote
	r.Header.Set("Lab-Token", q.token)
	w := httptest.NewRecorder()
	(&lab{Config: Config{Regions: []string{"eu"}}}).handler("secret").ServeHTTP(w, r)
	return w
}

var attacks = map[string]request{
	"no token":        {"POST", "/api/fault", local, local, "", "{}"},
	"wrong token":     {"POST", "/api/fault", local, local, "secreT", "{}"},
	"another machine": {"POST", "/api/fault", local, "192.0.2.1:5000", "secret", "{}"},
	"DNS rebinding":   {"GET", "/", "localhost.example.com:8079", local, "", ""},
}

// R60
func TestControlsNeedLoopbackAndToken(t *testing.T) {
	for name, attack := range attacks {
		require.Equal(t, http.StatusForbidden, attack.send().Code, name)
	}
	require.Equal(t, http.StatusOK, request{"POST", "/api/fault", "localhost:1", local, "secret", "{}"}.send().Code)
}

// The Lab of this test has no node and no database, so any action would panic.
func TestInvalidRequestChangesNothing(t *testing.T) {
	for name, body := range map[string]string{
		"setup": `{`, "counts": `{"region":"mars"}`, "routes": `{"region":"mars"}`, "react": `{"region":"mars"}`,
		"fault": `{"region":"eu","kind":"flooded"}`, "measure": `{"design":"row","clients":100000}`,
		"repair": `{"action":"drop"}`, "clicks": `{"video":"v","groups":[[{"user":"u","reaction":"LOVE"}]]}`,
	} {
		require.Equal(t, http.StatusBadRequest, request{"POST", "/api/" + name, local, local, "secret", body}.send().Code, name)
	}
}

func TestShareSelectsHotVideo(t *testing.T) {
	for _, share := range []int64{0, 30, 100} {
		hot := 0
		for range 100_000 {
			if (measureRequest{Share: share}).randomVideo() == "hot" {
				hot++
			}
		}
		require.InDelta(t, share*1000, hot, 2000)
	}
}
