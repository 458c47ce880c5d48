package cockroach

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCockroachProcessInheritsNoFlagsOrSecrets(t *testing.T) {
	t.Setenv("COCKROACH_LISTEN_ADDR", "0.0.0.0:1")
	t.Setenv("LIKEWISE_JWT_SECRET", "secret")
	env := new(Server).environment()
	require.NotContains(t, env, "COCKROACH_LISTEN_ADDR=0.0.0.0:1")
	require.NotContains(t, env, "LIKEWISE_JWT_SECRET=secret")
	require.Contains(t, env, "COCKROACH_SKIP_ENABLING_DIAGNOSTIC_REPORTING=true")
}
