//go:build unguarded

package pooler

import (
	"os"
	"slices"
	"strings"
)

var guardLocalSettings = !slices.Contains(strings.Split(os.Getenv("LIKEWISE_UNGUARDED"), ","), "local-settings")
