package main

import (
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
