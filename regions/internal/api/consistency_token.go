package api

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"time"

	"likewise/regions/internal/rpc"
)

// A consistency token is one version byte, then the microseconds since 1970 as a big-endian
// 64-bit number. It is encoded in URL-safe base64 without padding. Clients treat it as opaque.
const (
	tokenVersion = 1
	tokenBytes   = 1 + 8
)

//nolint:gochecknoglobals // never modified
var (
	tokenEncoding = base64.RawURLEncoding.Strict()

	errBadToken = &rpc.InvalidError{Field: "consistency_token", Message: "must be a token from an earlier reply, unchanged; or leave it out"}
)

// FormatConsistencyToken returns the token for a write. A client that sends the token with a read gets counts that
// include the write. committedAt is a time, on the database's clock, at or after the write's commit.
func FormatConsistencyToken(committedAt time.Time) string {
	var raw [tokenBytes]byte
	raw[0] = tokenVersion
	binary.BigEndian.PutUint64(raw[1:], uint64(committedAt.UnixMicro()))
	return tokenEncoding.EncodeToString(raw[:])
}

// ParseConsistencyToken returns the time in a token. It accepts exactly the results of
// FormatConsistencyToken for times after 1970, and returns an *rpc.InvalidError for any other text.
func ParseConsistencyToken(token string) (time.Time, error) {
	if len(token) != tokenEncoding.EncodedLen(tokenBytes) {
		return time.Time{}, errBadToken
	}

	var raw [tokenBytes]byte
	n, err := tokenEncoding.Decode(raw[:], []byte(token)) // skips line breaks, and then returns fewer bytes
	micros := binary.BigEndian.Uint64(raw[1:])
	if err != nil || n != tokenBytes || raw[0] != tokenVersion || micros == 0 || micros > math.MaxInt64 {
		return time.Time{}, errBadToken
	}

	return time.UnixMicro(int64(micros)).UTC(), nil
}
