package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
)

const (
	// timeoutHeader holds a REST client's timeout, in seconds.
	timeoutHeader = "X-Server-Timeout"
	// maxTimeoutSeconds keeps the timeout from overflowing a time.Duration.
	maxTimeoutSeconds = 1e6
	// maxSegments limits the memory of a split path. Every route has fewer segments.
	maxSegments = 16
	// replyBufferBytes is the size of a pooled buffer for a JSON reply. The counts of 100 videos with short ids fit in
	// it.
	replyBufferBytes = 24 << 10
)

//nolint:gochecknoglobals // all responses share the pool
var replyBuffers = sync.Pool{New: func() any { return new([replyBufferBytes]byte) }}

// restHandler serves the REST routes. It decodes a request into its protobuf message, and then calls the interceptors
// and the service method directly, without going through Connect's handler.
func restHandler(observer *rpc.Observer, routes []*restRoute) http.Handler {
	return observed(observer, unknownProcedure, func(x *exchange, r *http.Request) {
		if err := serveREST(routes, x, r); err != nil {
			x.reject(err)
		}
	})
}

func serveREST(routes []*restRoute, x *exchange, r *http.Request) error {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet // net/http omits the body
	}

	// Split the path before percent-decoding it, so that an encoded slash (%2F) does not start a new segment.
	segments := strings.SplitN(rawPath(r.URL), "/", maxSegments)
	var allowed []string
	for _, rt := range routes {
		if !rt.matches(segments) {
			continue
		}
		if rt.method == method {
			return rt.serve(x, r, segments)
		}
		allowed = append(allowed, rt.method)
	}
	if len(allowed) == 0 {
		return rpc.NewError(problemNotFound, notFoundMessage)
	}

	slices.Sort(allowed)
	if slices.Contains(allowed, http.MethodGet) {
		allowed = append(allowed, http.MethodHead)
	}
	allow := strings.Join(append(allowed, http.MethodOptions), ", ")
	if method != http.MethodOptions {
		return methodNotAllowed(x, allow)
	}

	x.call.Counted = true // OPTIONS is not a call, so no metric counts it
	x.Header().Set("Allow", allow)
	x.WriteHeader(http.StatusNoContent)
	return nil
}

// serve calls the route's RPC, and writes a successful response.
func (rt *restRoute) serve(x *exchange, r *http.Request, segments []string) (err error) {
	x.call.Procedure = rt.procedure
	x.call.Request, err = rt.decode(x, r, segments)
	if err != nil {
		return err
	}

	ctx := rpc.WithCall(r.Context(), &x.call)
	if value := r.Header.Get(timeoutHeader); value != "" {
		seconds, err := strconv.ParseFloat(value, 64)
		inRange := seconds >= 0 && seconds <= maxTimeoutSeconds // false for NaN
		if err != nil || !inRange {
			return invalidf("the header %s must be a number of seconds, such as 1.5", timeoutHeader)
		}

		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, x.call.Began.Add(time.Duration(seconds*float64(time.Second))))
		defer cancel()
	}

	if err := rt.handler(ctx, &x.call); err != nil {
		return err
	}
	return writeResponse(x, r, x.call.Response)
}

// writeResponse writes message as JSON, or status 304 if the client's cached copy is current.
func writeResponse(w http.ResponseWriter, r *http.Request, message proto.Message) error {
	w.Header().Add("Vary", "Accept-Encoding")
	if isGet(r) && matchesETag(r.Header.Values("If-None-Match"), w.Header().Get("ETag")) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}

	buffer, _ := replyBuffers.Get().(*[replyBufferBytes]byte)
	defer replyBuffers.Put(buffer)

	body, err := appendJSON(buffer[:0], message)
	if err != nil {
		return err
	}

	w.Header().Set("Content-Type", "application/json")
	writeCompressed(w, r, body)
	return nil
}

// matchesETag reports whether If-None-Match lists etag. The comparison is weak, as RFC 9110 requires.
func matchesETag(ifNoneMatch []string, etag string) bool {
	if etag == "" {
		return false
	}

	for _, list := range ifNoneMatch {
		for tag := range strings.SplitSeq(list, ",") {
			tag = rpc.PlainETag(strings.TrimSpace(tag))
			if tag == "*" || tag == rpc.PlainETag(etag) {
				return true
			}
		}
	}
	return false
}

// decode builds the RPC's request from the path, and from either the body or the query.
func (rt *restRoute) decode(body io.Reader, r *http.Request, segments []string) (proto.Message, error) {
	message := rt.input.New()
	if err := rt.decodeQuery(r.URL.RawQuery, message); err != nil {
		return nil, err
	}

	fields, err := readBody(body, r)
	switch {
	case err != nil:
		return nil, err
	case rt.hasBody && len(fields) == 0:
		return nil, invalidf("the body is empty: send a JSON object with %s", rt.fieldNames)
	case !rt.hasBody && len(fields) > 0:
		return nil, invalidf("%s accepts no body at this path: leave the body out", rt.method)
	case rt.hasBody:
		if err := decodeJSON(fields, message.Interface()); err != nil {
			// The error message may list the valid field names. Remove from that list the fields that come from the
			// URL's path, because the client must not send them in the body.
			err.message = strings.Replace(err.message, fieldList(rt.input.Descriptor()), rt.fieldNames, 1)
			return nil, err.toConnect()
		}
	}

	for i, segment := range rt.segments {
		if segment.field != nil {
			if err := setPathField(message, segment.field, segments[i]); err != nil {
				return nil, err
			}
		}
	}
	return message.Interface(), nil
}

// setPathField decodes a path segment exactly once, and stores it in a field of message.
func setPathField(message protoreflect.Message, field protoreflect.FieldDescriptor, segment string) error {
	value, err := url.PathUnescape(segment)
	switch {
	case len(value) > MaxBodyBytes:
		return tooLarge()
	case err != nil || !utf8.ValidString(value):
		return fieldError(field, "must be percent-encoded UTF-8").toConnect()
	case message.Has(field):
		return fieldError(field, "is in the path: leave it out of the body").toConnect()
	}

	message.Set(field, protoreflect.ValueOfString(strings.Clone(value))) // a stored id must not keep the whole URL in memory
	return nil
}

// decodeQuery stores the parameters of a URL's query in the fields of message.
func (rt *restRoute) decodeQuery(query string, message protoreflect.Message) error {
	if page, ok := message.Interface().(*likewisev1.BatchGetCountsRequest); ok {
		page.VideoIds = make([]string, 0, min(strings.Count(query, "="), rpc.MaxBatch))
	}

	var seen []protoreflect.FieldDescriptor
	for parameter := range strings.SplitSeq(query, "&") {
		if parameter == "" {
			continue
		}

		name, value, _ := strings.Cut(parameter, "=")
		name, nameErr := url.QueryUnescape(name)
		value, valueErr := url.QueryUnescape(value)
		field := fieldByName(message.Descriptor(), name)

		switch {
		case nameErr != nil || valueErr != nil || strings.Contains(parameter, ";") || !utf8.ValidString(name) || !utf8.ValidString(value):
			return malformedQuery()
		case rt.hasBody:
			return invalidf("unknown query parameter %q: this path accepts fields only in the body", truncate(name))
		case field == nil || rt.inPath(field):
			return invalidf("unknown query parameter %q: this path accepts %s", truncate(name), cmp.Or(rt.fieldNames, "none"))
		case slices.Contains(seen, field):
			return repeatedParameter(field.JSONName())
		}

		if !field.IsList() {
			seen = append(seen, field)
		}
		if err := setQueryField(message, field, value); err != nil {
			return err.toConnect()
		}
	}
	return nil
}

// setQueryField stores the value of a query parameter in a field of message.
func setQueryField(message protoreflect.Message, field protoreflect.FieldDescriptor, value string) *decodeError {
	page, isPage := message.Interface().(*likewisev1.BatchGetCountsRequest)

	switch {
	case len(value) > MaxBodyBytes:
		return &decodeError{message: tooLargeMessage}
	case isPage && field.Name() == "video_ids": // the only list in a query; protoreflect's lists are slow
		if len(page.VideoIds) == rpc.MaxBatch {
			return tooManyIDs(field)
		}
		page.VideoIds = append(page.VideoIds, value)
	case field.Kind() == protoreflect.BoolKind && (value == "true" || value == "false"):
		message.Set(field, protoreflect.ValueOfBool(value == "true"))
	case field.Kind() == protoreflect.StringKind && !field.IsList():
		message.Set(field, protoreflect.ValueOfString(strings.Clone(value))) // a stored value must not keep the whole URL in memory
	default: // protobuf's JSON format accepts numbers, enums and durations as strings
		object, _ := json.Marshal(map[string]string{field.JSONName(): value}) // strings cannot fail
		parsed := message.New()
		if err := decodeJSON(object, parsed.Interface()); err != nil {
			return err
		}
		message.Set(field, parsed.Get(field))
	}
	return nil
}

// readBody reads and decompresses a request's body. It takes the bytes from the parameter body, and the headers from r.
func readBody(body io.Reader, r *http.Request) ([]byte, error) {
	if r.ContentLength > MaxBodyBytes {
		return nil, tooLarge()
	}
	if r.Body == http.NoBody {
		return nil, nil
	}

	switch encoding := r.Header.Get("Content-Encoding"); strings.ToLower(encoding) {
	case "", "identity":
	case "gzip":
		compressed, err := io.ReadAll(body) // a slow client must not hold a decompressor
		if err != nil {
			return nil, err
		}

		reader := new(gzipReader)
		_ = reader.Reset(bytes.NewReader(compressed)) // Read reports the error
		body = reader
	default:
		message := fmt.Sprintf("the content encoding %q is not supported: send gzip, or no encoding", truncate(encoding))
		return nil, rpc.NewError(problemMediaType, message)
	}

	data, err := io.ReadAll(io.LimitReader(body, MaxBodyBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > MaxBodyBytes:
		return nil, tooLarge()
	case len(data) > 0 && !isJSON(r.Header.Values("Content-Type")):
		// Reject a body without a Content-Type too. Browsers skip the CORS preflight check for such a request, so a web
		// page from a forbidden origin could send one.
		return nil, rpc.NewError(problemMediaType, "a request with a body needs the header Content-Type: application/json")
	}
	return data, nil
}

// isJSON reports whether there is exactly one content type, which is JSON in UTF-8.
func isJSON(contentTypes []string) bool {
	if len(contentTypes) != 1 {
		return false
	}
	if contentTypes[0] == "application/json" {
		return true
	}

	mediaType, params, err := mime.ParseMediaType(contentTypes[0])
	charset, hasCharset := params["charset"]
	return err == nil && mediaType == "application/json" && (!hasCharset || strings.EqualFold(charset, "utf-8"))
}
