package main

import (
	_ "embed"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"google.golang.org/protobuf/compiler/protogen"
)

//go:embed common.yaml
var commonYAML []byte

// complete adds the constraints, headers, errors and security requirements that gnostic's document lacks.
func complete(doc *openapi3.T, files []*protogen.File) error {
	common, err := openapi3.NewLoader().LoadFromData(commonYAML)
	if err != nil {
		return fmt.Errorf("read common.yaml: %w", err)
	}

	doc.Info = common.Info
	doc.Servers = common.Servers
	doc.Security = common.Security
	doc.Tags = common.Tags
	doc.Extensions = common.Extensions

	messages := doc.Components.Schemas
	doc.Components = common.Components
	for name, schema := range messages {
		tidySchema(schema.Value)
		doc.Components.Schemas[name] = schema
	}

	methods := make(map[string]*protogen.Method)
	for _, file := range files {
		for _, service := range file.Services {
			for _, method := range service.Methods {
				methods[service.GoName+"_"+method.GoName] = method
			}
		}
	}

	for path, item := range doc.Paths.Map() {
		for verb, op := range item.Operations() {
			method := methods[op.OperationID]
			if method == nil {
				return fmt.Errorf("%s %s: no RPC has the operation id %s", verb, path, op.OperationID)
			}
			if verb == http.MethodGet && item.Post != nil {
				op.OperationID += "ByQuery" // operation ids must be unique, and the POST of this path keeps the plain id
			}

			binding := &operation{op: op, isGet: verb == http.MethodGet, method: method, schemas: doc.Components.Schemas}
			if err := binding.complete(); err != nil {
				return fmt.Errorf("%s %s: %w", verb, path, err)
			}
		}
	}

	for path, item := range common.Paths.Map() {
		doc.Paths.Set(path, item)
	}
	return nil
}

// operation is an HTTP path and method, with the RPC that serves them.
type operation struct {
	op      *openapi3.Operation
	isGet   bool
	method  *protogen.Method
	schemas openapi3.Schemas
}

func (o *operation) complete() error {
	o.op.Description = joinLines(o.op.Description)
	inPath := make(map[string]bool)
	for _, p := range o.op.Parameters {
		p.Value.Description = joinLines(p.Value.Description)
		if p.Value.In == openapi3.ParameterInPath {
			inPath[p.Value.Name] = true
		}
	}

	if err := o.constrain(inPath); err != nil {
		return err
	}

	o.addHeaders()
	o.addResponses()
	if o.readsCounts() {
		// The token is optional: counts need a token only on a node with --private-counts.
		o.op.Security = &openapi3.SecurityRequirements{{}, {"token": {}}}
	}
	return nil
}

// constrain copies the validation rules of the request's fields to the parameters and the body.
// It also removes the path's fields from the body.
func (o *operation) constrain(inPath map[string]bool) error {
	fields := make(map[string]*protogen.Field)
	for _, field := range o.method.Input.Fields {
		fields[field.Desc.JSONName()] = field
	}

	for _, p := range o.op.Parameters {
		if err := constrain(p.Value.Schema.Value, fields[p.Value.Name]); err != nil {
			return err
		}
		p.Value.Required = p.Value.Required || isRequired(fields[p.Value.Name])
		tidyEnum(p.Value.Schema.Value)
		p.Value.Schema.Value.Description = "" // the parameter already has this description
	}
	if o.op.RequestBody == nil {
		return nil
	}

	body := o.schemas[o.method.Input.GoIdent.GoName].Value
	body.AdditionalProperties = openapi3.AdditionalProperties{Has: new(false)}
	for name, field := range fields {
		if inPath[name] {
			delete(body.Properties, name)
			continue
		}

		if err := constrain(body.Properties[name].Value, field); err != nil {
			return err
		}
		if isRequired(field) {
			body.Required = append(body.Required, name)
		}
	}

	slices.Sort(body.Required)
	return nil
}

// writesReaction reports whether the RPC accepts an idempotency key and an expected version.
func (o *operation) writesReaction() bool {
	return slices.ContainsFunc(o.method.Input.Fields, func(f *protogen.Field) bool { return f.Desc.Name() == "idempotency_key" })
}

func (o *operation) readsReaction() bool { return o.method.GoName == "GetReaction" }

func (o *operation) readsCounts() bool { return strings.HasSuffix(o.method.GoName, "GetCounts") }

// hasETag reports whether the operation supports If-None-Match.
func (o *operation) hasETag() bool { return o.isGet && (o.readsReaction() || o.readsCounts()) }

func (o *operation) addHeaders() {
	add := func(name string) {
		o.op.Parameters = append(o.op.Parameters, &openapi3.ParameterRef{Ref: "#/components/parameters/" + name})
	}

	if o.writesReaction() {
		add("IdempotencyKey")
		add("IfMatch")
		add("IfNoneMatchAny")
	}
	if o.hasETag() {
		add("IfNoneMatch")
	}
	add("Timeout")
}

// addResponses adds the operation's responses other than 200, and the ETag header of the 200 response.
func (o *operation) addResponses() {
	responses := map[int]string{400: "InvalidRequest", 401: "Unauthenticated", 499: "Canceled", 500: "Internal", 504: "DeadlineExceeded"}
	if !strings.HasPrefix(o.method.GoName, "Batch") { // a batch reports "unavailable" for each item, with status 200
		responses[503] = "Unavailable"
	}
	if o.op.RequestBody != nil {
		maps.Copy(responses, map[int]string{413: "TooLarge", 415: "UnsupportedMediaType"})
	}
	if o.writesReaction() {
		maps.Copy(responses, map[int]string{409: "VideoNotActive", 410: "VideoDeleted", 412: "VersionMismatch", 422: "IdempotencyKeyReused"})
	}
	if o.method.Parent.GoName == "ReactionService" {
		responses[429] = "Overloaded"
	}
	if o.method.Parent.GoName != "ReactionService" || o.readsCounts() {
		responses[403] = "PermissionDenied"
	}
	if o.hasETag() {
		responses[304] = "NotModified"
	}

	switch o.method.GoName {
	case "GetReaction", "GetCounts":
		responses[410] = "VideoDeleted"
	case "ListChanges":
		maps.Copy(responses, map[int]string{409: "CursorRewound", 410: "CursorExpired"})
	}

	for status, name := range responses {
		o.op.Responses.Set(strconv.Itoa(status), &openapi3.ResponseRef{Ref: "#/components/responses/" + name})
	}
	if o.writesReaction() || o.readsReaction() {
		o.op.Responses.Value("200").Value.Headers = openapi3.Headers{"ETag": {Ref: "#/components/headers/ETag"}}
	}
}

// tidySchema unwraps the descriptions of a message's schema, and removes the zero values from its enums.
func tidySchema(schema *openapi3.Schema) {
	schema.Description = joinLines(schema.Description)
	for _, property := range schema.Properties {
		if property.Ref != "" {
			continue
		}
		property.Value.Description = joinLines(property.Value.Description)
		tidyEnum(property.Value)
	}
}

// tidyEnum removes the value *_UNSPECIFIED from an enum's schema, because a node neither sends nor accepts that value.
func tidyEnum(schema *openapi3.Schema) {
	if schema.Format == "enum" {
		schema.Format = ""
		schema.Enum = slices.DeleteFunc(schema.Enum, func(name any) bool { return strings.HasSuffix(fmt.Sprint(name), "_UNSPECIFIED") })
	}
}

// joinLines joins the lines of each paragraph of a comment.
func joinLines(comment string) string {
	paragraphs := strings.Split(comment, "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = strings.Join(strings.Fields(p), " ")
	}
	return strings.Join(paragraphs, "\n\n")
}
