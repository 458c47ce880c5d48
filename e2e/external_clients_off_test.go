//go:build !environments

package e2e

import "testing"

// externalClients returns no client: curl and buf need the build tag environments.
func externalClients(testing.TB) []speaker { return nil }
