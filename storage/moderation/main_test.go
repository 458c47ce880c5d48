package moderation_test

import (
	"testing"

	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }
