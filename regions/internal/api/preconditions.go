package api

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// In every protocol, a client may send a write's idempotency key and expected version as HTTP headers
// instead of request fields.
const (
	keyHeader       = "Idempotency-Key" // idempotency_key
	matchHeader     = "If-Match"        // expected_version, such as "7" with the quotes
	noneMatchHeader = "If-None-Match"   // the value * means expected_version 0
)

var (
	errKeyConflict = &rpc.InvalidError{Field: "idempotency_key", Message: "differs from the header Idempotency-Key; send one of them"}
	errBadKey      = &rpc.InvalidError{Field: keyHeader, Message: "must be 1 to 128 printable ASCII characters, and be sent once"}

	errBothHeaders   = &rpc.InvalidError{Field: matchHeader, Message: "and If-None-Match exclude each other; send one of them"}
	errUnconditional = &rpc.InvalidError{Field: matchHeader, Message: "and If-None-Match are not supported by this call; leave them out"}

	errVersionConflict = &rpc.InvalidError{
		Field:   "expected_version",
		Message: "differs from the header If-Match or If-None-Match; send one of them",
	}
	errBadMatch = &rpc.InvalidError{
		Field:   matchHeader,
		Message: `must be one version in double quotes, like the ETag of a reply: If-Match: "7"`,
	}
	errBadNoneMatch = &rpc.InvalidError{
		Field:   noneMatchHeader,
		Message: `must be *, which means that there is no reaction yet; for a version send If-Match: "7"`,
	}
)

// withPreconditions copies the idempotency key and the expected version from the request's headers into the write. It
// fails if a header is malformed, or if a header contradicts a field of the request.
func withPreconditions(ctx context.Context, set storage.Set) (_ storage.Set, err error) {
	call, ok := rpc.CallFrom(ctx)
	if !ok {
		return set, nil
	}

	set.IdempotencyKey, err = idempotencyKey(call.Header, set.IdempotencyKey)
	if err != nil {
		return set, err
	}

	set.ExpectedVersion, err = expectedVersion(call.Header, set.ExpectedVersion)
	return set, err
}

// idempotencyKey returns a write's idempotency key, or "" if the write has none. The key comes from the Idempotency-Key
// header or from the request's field. It is an error if the two differ.
func idempotencyKey(header http.Header, field string) (string, error) {
	values := header.Values(keyHeader)
	switch {
	case len(values) == 0:
		return field, nil
	case len(values) > 1 || values[0] == "" || !rpc.ValidIdempotencyKey(values[0]):
		return "", errBadKey
	case field != "" && field != values[0]:
		return "", errKeyConflict
	default:
		return values[0], nil
	}
}

// expectedVersion returns the version that a conditional write expects, or nil for an unconditional write. The version
// comes from If-Match, If-None-Match or the request's field. It is an error if a header and the field differ.
func expectedVersion(header http.Header, field *int64) (*int64, error) {
	version, err := versionFromHeader(header)
	switch {
	case err != nil:
		return nil, err
	case version == nil:
		return field, nil
	case field != nil && *field != *version:
		return nil, errVersionConflict
	default:
		return version, nil
	}
}

// versionFromHeader returns the version that If-Match or If-None-Match expects, or nil if both headers are absent. A
// malformed header is an error: ignoring it would make a conditional write unconditional.
func versionFromHeader(header http.Header) (*int64, error) {
	match := header.Values(matchHeader)
	noneMatch := header.Values(noneMatchHeader)

	switch {
	case len(match) > 0 && len(noneMatch) > 0:
		return nil, errBothHeaders
	case len(match) > 0:
		return parseIfMatch(match)
	case len(noneMatch) == 0:
		return nil, nil
	case len(noneMatch) > 1 || noneMatch[0] != "*":
		return nil, errBadNoneMatch
	default:
		return new(int64), nil
	}
}

func parseIfMatch(values []string) (*int64, error) {
	if len(values) > 1 {
		return nil, errBadMatch
	}

	tag := rpc.PlainETag(values[0])
	version, err := strconv.ParseInt(strings.Trim(tag, `"`), 10, 64)
	if err != nil || version < 0 || tag != rpc.ETag(version) { // rejects other spellings, such as "07"
		return nil, errBadMatch
	}
	return &version, nil
}

// rejectPreconditions returns an error if the request has an If-Match or If-None-Match header. Methods that do not
// support conditional writes call it, so that they never ignore a condition silently.
func rejectPreconditions(ctx context.Context) error {
	call, ok := rpc.CallFrom(ctx)
	if ok && len(call.Header.Values(matchHeader))+len(call.Header.Values(noneMatchHeader)) > 0 {
		return errUnconditional
	}
	return nil
}

// setETag sends the version of a reaction as the ETag of the response.
func setETag(ctx context.Context, version int64) {
	if call, ok := rpc.CallFrom(ctx); ok {
		call.Writer.Header().Set("ETag", rpc.ETag(version))
	}
}
