package main

import (
	"os"
	"testing"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/storage/storagetest"
)

// runMainVariable makes the test binary run as likewise, so that scripts need no second binary.
const runMainVariable = "RUN_AS_LIKEWISE"

func TestMain(m *testing.M) {
	if os.Getenv(runMainVariable) != "" {
		main()
	}
	storagetest.Main(m)
}
