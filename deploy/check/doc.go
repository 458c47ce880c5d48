// Package check tests the files in deploy that operators use: the Kubernetes
// manifests, the Compose project, the alerts and the dashboard. It also lints the
// GitHub workflows, and checks the links in all documents.
//
// The tests start no container. Those with the tag environments need kubectl, docker-compose,
// promtool, actionlint and openssl. The script with-programs installs missing ones:
//
//	e2e/environments/with-programs go test -tags environments -short ./deploy/check
//
// Without -short they also need etcd and kube-apiserver, which "make test-environments" installs.
package check
