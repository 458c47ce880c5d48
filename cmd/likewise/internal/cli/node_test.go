package cli

import (
	"errors"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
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

func TestExplainAdvisesRetryOnce(t *testing.T) {
	t.Parallel()
	reply := connect.NewWireError(connect.CodeUnavailable, errors.New("retry later"))
	detail, err := connect.NewErrorDetail(&likewisev1.RetryAfter{Delay: durationpb.New(250 * time.Millisecond)})
	require.NoError(t, err)
	reply.AddDetail(detail)
	reply.Meta().Set("Likewise-Request-Id", "7f1a")
	require.EqualError(t, new(Node).Explain(reply), "unavailable: retry later (wait 250ms, request id 7f1a)")
}
