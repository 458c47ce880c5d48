package cli

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
)

// A relay runs for longer than a token is valid.
func TestNodeSignsNewTokenAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, err := NodeFlags{Addr: "node:8180"}.Connect(OpsPort, "anna")
		require.NoError(t, err)

		<-time.After(24 * time.Hour)

		want, err := SigningFlags{}.Mint("anna", time.Hour)
		require.NoError(t, err)
		token, err := node.Token()
		require.NoError(t, err)
		require.Equal(t, want, token)
	})
}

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

func TestExplainAdvisesRetryOnce(t *testing.T) {
	t.Parallel()
	reply := connect.NewWireError(connect.CodeUnavailable, errors.New("retry later"))
	detail, err := connect.NewErrorDetail(&likewisev1.RetryAfter{Delay: durationpb.New(250 * time.Millisecond)})
	require.NoError(t, err)
	reply.AddDetail(detail)
	reply.Meta().Set("Likewise-Request-Id", "7f1a")
	require.EqualError(t, new(Node).Explain(reply), "unavailable: retry later (wait 250ms, request id 7f1a)")
}
