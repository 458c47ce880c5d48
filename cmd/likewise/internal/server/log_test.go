//go:build faults

package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/regions"
)

func TestAuditLinesIgnoreSamplingAndLogLevel(t *testing.T) {
	t.Parallel()
	const lines = 1000
	var out strings.Builder
	log := newLogger(&out, "json", "error").With(zap.String("node", "eu-1"))
	for range lines {
		log.Error("ordinary")
		log.Named(regions.AuditLogger).Info("administration")
	}
	require.Equal(t, lines, strings.Count(out.String(), "administration"))
	require.Less(t, strings.Count(out.String(), "ordinary"), lines)
}
