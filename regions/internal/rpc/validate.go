package rpc

import (
	"context"
	"errors"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	// MaxBatch is the most video ids that a request may hold. The .proto files state the same limit.
	MaxBatch = 100

	maxIdempotencyKey = 128
)

// Validate is the Interceptor that checks a request against the rules in the .proto files.
// It reports only the first violation, so that the error stays small.
func Validate(ctx context.Context, call *Call, next Handler) error {
	if knownValid(call.Request) {
		return next(ctx, call)
	}

	var options []protovalidate.ValidationOption
	if guard.SmallErrors {
		options = append(options, protovalidate.WithFailFast())
	}

	err := protovalidate.Validate(call.Request, options...)
	if invalid, ok := errors.AsType[*protovalidate.ValidationError](err); ok {
		violations := invalid.ToProto()
		return NewError(ProblemInvalid, DescribeViolations(violations, protovalidate.FieldPathString), violations)
	}
	if err != nil {
		return err
	}

	return next(ctx, call)
}

// maxTokenLength is the limit that reaction.proto sets for a consistency token.
const maxTokenLength = 64

// knownValid is a fast check that lets the most frequent requests skip the slow library protovalidate. True means
// that the request is valid. False means only that protovalidate must decide.
func knownValid(request proto.Message) bool {
	switch req := request.(type) {
	case *likewisev1.GetCountsRequest:
		return storage.VideoID(req.GetVideoId()).Valid() && req.GetMaxStaleness() == nil && len(req.GetConsistencyToken()) <= maxTokenLength
	case *likewisev1.BatchGetCountsRequest:
		return validBatch(req.GetVideoIds()) && req.GetMaxStaleness() == nil && len(req.GetConsistencyToken()) <= maxTokenLength
	case *likewisev1.BatchGetReactionsRequest:
		return validBatch(req.GetVideoIds())
	case *likewisev1.WatchCountsRequest:
		return validBatch(req.GetVideoIds())
	case *likewisev1.SetReactionRequest:
		_, err := ReactionFromProto(req.GetReaction())
		return err == nil && validWrite(req.GetVideoId(), req.GetIdempotencyKey(), req.GetExpectedVersion())
	case *likewisev1.CastVoteRequest:
		validAction := req.GetAction() == "like" || req.GetAction() == "dislike" || req.GetAction() == "none"
		return validAction && validWrite(req.GetContentId(), req.GetIdempotencyKey(), req.GetExpectedVersion())
	default:
		return false
	}
}

func validWrite(id, key string, expectedVersion int64) bool {
	return storage.VideoID(id).Valid() && ValidIdempotencyKey(key) && expectedVersion >= 0
}

func validBatch(ids []string) bool {
	for _, id := range ids {
		if !storage.VideoID(id).Valid() {
			return false
		}
	}
	return len(ids) >= 1 && len(ids) <= MaxBatch
}

// ValidIdempotencyKey reports whether key has at most 128 printable ASCII characters, and no space.
// The empty key is valid: it means that a write has no key.
func ValidIdempotencyKey(key string) bool {
	for i := range len(key) {
		if key[i] < '!' || key[i] > '~' {
			return false
		}
	}
	return len(key) <= maxIdempotencyKey
}

// DescribeViolations returns an error message that names each invalid field and its rule.
// fieldName formats the path of a field.
func DescribeViolations(violations *validate.Violations, fieldName func(*validate.FieldPath) string) string {
	parts := make([]string, len(violations.GetViolations()))
	for i, violation := range violations.GetViolations() {
		parts[i] = strings.TrimSpace(fieldName(violation.GetField()) + " " + violation.GetMessage()) // a rule of a whole message has no field
	}
	return strings.Join(parts, "; ")
}
