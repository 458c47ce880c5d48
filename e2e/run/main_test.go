package main

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"likewise/e2e/harness/netsim"
)

func TestMain(m *testing.M) {
	os.Exit(netsim.RunInNamespace(func() int {
		code := m.Run()
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return code
	}))
}
