package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidVariableIsIgnoredWhenFlagOverridesIt(t *testing.T) {
	t.Setenv("LIKEWISE_DEADLINE", "soon")
	line, err := newCommandLine(t.Context(), streams{})
	require.NoError(t, err)
	require.NoError(t, line.parse(strings.Fields("serve --region eu --dev-secret --database-url postgres://localhost/x --deadline 1s")))
}

// parseServe parses a valid serve command in the current environment.
func parseServe(t *testing.T) (*commandLine, error) {
	t.Helper()
	line, err := newCommandLine(t.Context(), streams{})
	require.NoError(t, err)
	return line, line.parse(strings.Fields("serve --region eu --dev-secret --database-url postgres://localhost/x"))
}

func TestMisspeltVariableStopsServe(t *testing.T) {
	for misspelt, meant := range map[string]string{
		"LIKEWISE_PRIVATE_COUNT": "PRIVATE_COUNTS", "likewise_private_counts": "PRIVATE_COUNTS", "LIKEWSE_PRIVATE_COUNTS": "PRIVATE_COUNTS",
		"LIKEWISE_REGOIN": "REGION", "LIKEWISE_JWKS_URI": "JWKS_URL", "LIKEWISE_TRUSTED_PROXY": "TRUSTED_PROXIES",
		"LIKEWISE_COUNTS_PRIVATE": "PRIVATE_COUNTS", "LIKEWISE_PRIVATE": "PRIVATE_COUNTS", "LIKEWISE_JWT_AUD": "JWT_AUDIENCE",
	} {
		t.Run(misspelt, func(t *testing.T) {
			t.Setenv(misspelt, "true")
			_, err := parseServe(t)
			require.ErrorContains(t, err, misspelt+" is not a variable of any command: rename it to LIKEWISE_"+meant+",")
			require.Equal(t, statusUsage, statusOf(err))
		})
	}
}

func TestUnrelatedVariableDoesNotStopServe(t *testing.T) {
	ofOtherCommands := strings.Fields("ADDR TOKEN CA REGIONS POSTGRES_URL POSTGRES_BIN")
	ofKubernetes := strings.Fields("SERVICE_HOST SERVICE_PORT_HTTP PORT PORT_8080_TCP_ADDR PEER_PORT")
	ofTests := strings.Fields(`BINARY BUF CLOCK_OFFSET COUNTING DEMO_PAGE DIALECT FULL_SIZE GOLDEN JOB_DATABASE_URL JSON PICTURES PLOT POSTGRES_12_BIN
		SEED SIM_SEEDS SOAK TEST_DATABASE TEST_DATABASE_URL TEST_REPORT UNGUARDED URL USER`)
	for _, name := range slices.Concat(ofOtherCommands, ofKubernetes, ofTests) {
		t.Setenv(variablePrefix+name, "x")
	}
	line, err := parseServe(t)
	require.NoError(t, err)
	for _, name := range ofOtherCommands {
		require.NotContains(t, unknownVariables(line.parser.Model, variablePrefix), variablePrefix+name)
	}
}

func TestUnknownVariableIsLogged(t *testing.T) {
	t.Setenv("LIKEWISE_COLOR", "a value that may be secret")
	// The node cannot listen on this address, and ends at once. At debug level, the node still writes its log.
	_, _, stderr := invoke(t, "serve", "--region", "eu", "--dev-secret", "--log-level", "debug",
		"--listen", "192.0.2.1:8080", "--dev-secret-public", "--database-url", "postgres://127.0.0.1:1/x")
	require.Regexp(t, `ignoring unknown environment variables.*"LIKEWISE_COLOR"`, stderr)
	require.NotContains(t, stderr, "may be secret")
}
