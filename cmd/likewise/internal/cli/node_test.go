package cli

import (
	"errors"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
)

func TestExplainPrintsRequestIDOnlyForFailuresOfTheNode(t *testing.T) {
	t.Parallel()
	for code, want := range map[connect.Code]string{
		connect.CodeInternal:        "internal: no (request id 7f1a)",
		connect.CodeUnavailable:     "unavailable: no (request id 7f1a)",
		connect.CodeInvalidArgument: "invalid_argument: no",
	} {
		reply := connect.NewWireError(code, errors.New("no"))
		reply.Meta().Set("Likewise-Request-Id", "7f1a")
		require.EqualError(t, new(Node).Explain(reply), want)
	}
}
