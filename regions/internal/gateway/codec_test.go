package gateway

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

func TestDecodeProtoRejectsHugeListBeforeDecoding(t *testing.T) {
	t.Parallel()
	const emptyID = "\x0a\x00"
	var request likewisev1.BatchGetCountsRequest

	require.NotNil(t, decodeProto(bytes.Repeat([]byte(emptyID), 8000), &request))
	require.Empty(t, request.GetVideoIds())
}
