package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/regions"
)

const ownSecret = "0123456789abcdef0123456789abcdef"

// R2
func TestServeRefusesUnsafeTokenFlags(t *testing.T) {
	t.Parallel()
	const (
		accepted = "--database-url: the database" // the node got as far as connecting
		confirm  = "confirm with --dev-secret-public"
		keys     = "--jwks-url https://login.example/keys "
	)
	for _, c := range []struct{ flags, want string }{
		{keys + "--jwt-audience a", "--jwt-issuer: is required"},
		{keys + "--jwt-issuer i", "--jwt-audience: is required"},
		{"--jwks-file keys.json", "--jwt-issuer: is required"},
		{keys + "--jwt-issuer i --jwt-audience a,any", "have both"},
		{keys + "--jwt-issuer any --jwt-audience any", accepted},
		{keys + "--jwt-secret " + devSecret, "--jwt-secret: is the publicly known"},
		{"--jwt-secret " + ownSecret + " --jwt-second-secret " + devSecret, "--jwt-second-secret: is the publicly known"},
		{"--jwt-secret " + ownSecret + " --jwt-second-secret short", "--jwt-second-secret: want at least 32 bytes"},
		{keys + "--jwt-issuer i --jwt-audience a --jwt-second-secret " + ownSecret, "--jwt-second-secret: needs --jwt-secret"},
		{"--dev-secret --jwt-user-claim iss", "does not identify a user"},
		{"--dev-secret --listen :0", confirm},
		{"--dev-secret --listen [::]:0", confirm},
		{"--dev-secret --listen 10.0.0.1:0", confirm},
		{"--dev-secret --listen localhost.example:0", confirm},
		{"--listen 0.0.0.0:0 --jwt-secret " + devSecret, confirm},
		{"--listen 0.0.0.0:0 --jwt-secret " + ownSecret, accepted},
		{"--dev-secret --listen :0 --dev-secret-public", accepted},
		{"--dev-secret --ops-listen :0", confirm},
		{"--dev-secret --listen [::1]:0", accepted},
		{"--dev-secret --listen localhost:0", accepted},
	} {
		_, _, stderr := invoke(t, strings.Fields("serve --region eu --database-url postgres://127.0.0.1:1/none "+c.flags)...)
		require.Contains(t, stderr, c.want, c.flags)
	}
}

func TestAuditLinesIgnoreSamplingAndLogLevel(t *testing.T) {
	t.Parallel()
	const lines = 1000
	var out logBuffer
	log := newLogger(&out, "json", "error").With(zap.String("node", "eu-1"))
	for range lines {
		log.Error("ordinary")
		log.Named(regions.AuditLogger).Info("administration")
	}
	require.Equal(t, lines, strings.Count(out.String(), "administration"))
	require.Less(t, strings.Count(out.String(), "ordinary"), lines)
}

func TestDevSecretTurnsOnHostCheckForUsers(t *testing.T) {
	t.Parallel()
	require.True(t, (&serveCmd{DevSecret: true}).httpConfig(keyFiles{}).CheckPublicHost)
	require.True(t, (&serveCmd{JWTSecret: devSecret}).httpConfig(keyFiles{}).CheckPublicHost)
	require.False(t, new(serveCmd).httpConfig(keyFiles{}).CheckPublicHost)
}
