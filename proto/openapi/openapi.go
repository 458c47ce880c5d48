// Package openapi embeds the OpenAPI 3 document of the REST API. "make generate" writes the
// document from the .proto files.
package openapi

import _ "embed"

// YAML and JSON hold the same document in two formats. Callers must not modify the slices.
var (
	//go:embed openapi.yaml
	YAML []byte
	//go:embed openapi.json
	JSON []byte
)
