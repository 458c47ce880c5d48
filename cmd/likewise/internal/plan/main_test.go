package plan

import (
	"testing"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }
