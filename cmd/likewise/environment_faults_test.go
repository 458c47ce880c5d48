//go:build faults

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandsReadAndShowOnlyTheirEnvironmentVariables(t *testing.T) {
	const client = "addr ca token"
	reads := map[string]string{
		"get": client, "set": client, "counts": client, "video": client, "verify": client + " database-url schema",
		"reconcile": "database-url schema", "audits": "database-url schema",
		"import": "database-url schema", "export": "database-url schema", "user": "database-url schema",
		"token": "jwt-secret", "topology": "database-url schema", "sql": "database-url schema", "demo": "postgres-url", "bench": "postgres-url",
		"changes": client + " jwt-secret", "relay": client + " jwt-secret webhook-secret kafka-tls kafka-ca kafka-sasl kafka-user kafka-password",
	}
	parser, err := newParser(t.Context(), &cli{}, streams{})
	require.NoError(t, err)
	for _, command := range parser.Model.Leaves(true) {
		t.Run(command.Name, func(t *testing.T) {
			_, help, _ := invoke(t, command.Name, "--help")
			for name := range flagNames(command) {
				want := slices.Contains(strings.Fields(reads[command.Name]), name)
				if command.Name == "serve" || command.Name == "migrate" {
					want = name != "help" && name != "demo-page"
				}
				variable := "LIKEWISE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
				require.Equal(t, want, strings.Contains(help, "($"+variable+")"), "help names %s", variable)
				t.Setenv(variable, "1")
				line, err := newCommandLine(t.Context(), streams{})
				require.NoError(t, err)
				_ = line.parse([]string{command.Name}) // most values are invalid; only their source matters
				require.Equal(t, want, line.place(name) == variable, "the command reads %s", variable)
			}
		})
	}
}

func TestClientCommandsWorkInNodeEnvironment(t *testing.T) {
	noDemo(t)
	n := startWithOwnSecret(t)
	t.Setenv("LIKEWISE_REGION", "eu")
	t.Setenv("LIKEWISE_JSON", "report.json")
	t.Setenv("LIKEWISE_CONFIG", "/missing.yaml")
	t.Setenv("LIKEWISE_JWT_SECRET", ownSecret)
	t.Setenv("LIKEWISE_ADDR", n.addr)
	t.Setenv("LIKEWISE_TOKEN", runToken(t, "--user", "alice"))
	requireOutput(t, statusOK, "LIKE", "set", "cat", "LIKE")
	requireOutput(t, statusOK, "LIKE", "get", "cat")
	requireOutput(t, statusOK, "1 like", "counts", "cat")
}
