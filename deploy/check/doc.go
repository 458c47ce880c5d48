// Package check holds the checks of the files in deploy, which nothing else reads
// before an operator does. They are tests: go -C deploy/check test ./...
//
// The module is apart from the service's, as it needs kustomize, the API types of
// Kubernetes, the loader of Compose files and the parser of PromQL.
package check
