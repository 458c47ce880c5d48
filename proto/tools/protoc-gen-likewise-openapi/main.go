// protoc-gen-likewise-openapi is a protoc plugin that writes the OpenAPI 3 document of the REST API.
//
// gnostic's generator converts the paths, messages and comments of the .proto files. This plugin
// then adds constraints from the protovalidate rules, and the headers and errors in common.yaml.
package main

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/google/gnostic/cmd/protoc-gen-openapi/generator"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/types/pluginpb"
)

func main() {
	protogen.Options{}.Run(func(plugin *protogen.Plugin) error {
		plugin.SupportedFeatures = uint64(pluginpb.CodeGeneratorResponse_FEATURE_PROTO3_OPTIONAL)
		return generate(plugin)
	})
}

// generate writes openapi.yaml and openapi.json, which hold the same document.
func generate(plugin *protogen.Plugin) error {
	raw, err := runGnostic(plugin)
	if err != nil {
		return err
	}

	doc, err := openapi3.NewLoader().LoadFromData(raw)
	if err != nil {
		return fmt.Errorf("read gnostic's document: %w", err)
	}

	if err := complete(doc, plugin.Files); err != nil {
		return err
	}
	return write(plugin, doc)
}

// runGnostic returns the YAML document that gnostic's generator produces.
func runGnostic(plugin *protogen.Plugin) ([]byte, error) {
	gnostic := generator.NewOpenAPIv3Generator(plugin, generator.Configuration{
		Version:         new("v1"),
		Title:           new(""),
		Description:     new(""),
		Naming:          new("json"),
		FQSchemaNaming:  new(false),
		EnumType:        new("string"),
		CircularDepth:   new(2),
		DefaultResponse: new(false),
		OutputMode:      new("merged"),
	}, plugin.Files)

	scratch := plugin.NewGeneratedFile("gnostic.yaml", "")
	scratch.Skip()
	if err := gnostic.Run(scratch); err != nil {
		return nil, fmt.Errorf("run gnostic's generator: %w", err)
	}
	return scratch.Content()
}

func write(plugin *protogen.Plugin, doc *openapi3.T) error {
	asJSON, err := json.MarshalIndent(doc, "", "  ")
	if err != nil {
		return fmt.Errorf("write JSON: %w", err)
	}

	var tree yaml.Node
	if err := yaml.Unmarshal(asJSON, &tree); err != nil { // JSON is valid YAML, and a yaml.Node keeps the order of keys
		return fmt.Errorf("read JSON: %w", err)
	}

	clearStyle(&tree)
	sortSections(tree.Content[0])
	asYAML, err := yaml.Marshal(&tree)
	if err != nil {
		return fmt.Errorf("write YAML: %w", err)
	}

	plugin.NewGeneratedFile("openapi.json", "").P(string(asJSON))
	plugin.NewGeneratedFile("openapi.yaml", "").P("# Generated from the .proto files by make generate. Do not edit.\n" + string(asYAML))
	return nil
}

// clearStyle removes the JSON style from a tree, so that the YAML output has quotes and braces only where needed.
func clearStyle(node *yaml.Node) {
	node.Style = 0
	for _, child := range node.Content {
		clearStyle(child)
	}
}

// sortSections puts the document's top-level keys in the conventional OpenAPI order.
func sortSections(root *yaml.Node) {
	order := []string{"openapi", "info", "servers", "security", "tags", "paths", "x-webhooks", "components"}
	pairs := slices.Collect(slices.Chunk(root.Content, 2))
	slices.SortStableFunc(pairs, func(a, b []*yaml.Node) int {
		return slices.Index(order, a[0].Value) - slices.Index(order, b[0].Value)
	})
	root.Content = slices.Concat(pairs...)
}
