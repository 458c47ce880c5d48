package cli

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// version replaces the version that the Go toolchain records. A build without the Git repository can set it:
//
//	go build -ldflags '-X likewise/cmd/likewise/internal/cli.version=v1.2.3' ./cmd/likewise
var version string

// BinaryVersion returns the version of this binary, in at most 64 characters, because gossip has little room.
func BinaryVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && version == "" {
		return fmt.Sprintf("%.64s", info.Main.Version)
	}
	return fmt.Sprintf("%.64s", version)
}

// Version is the command "version".
type Version struct {
	JSON bool `name:"json" help:"Print JSON."`
}

// Help implements kong.HelpProvider.
func (*Version) Help() string { return "Example:\n  likewise version --json" }

// Run prints what the Go toolchain recorded about this build.
func (c *Version) Run(std Streams) error {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return errors.New("this binary has no build information: build it with go build")
	}

	revision := "unknown revision"
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			revision = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			revision += " with changes"
		}
	}

	if c.JSON {
		return PrintJSON(std.Out, map[string]string{"version": BinaryVersion(), "go": info.GoVersion, "revision": revision})
	}

	_, err := fmt.Fprintln(std.Out, "likewise", BinaryVersion(), info.GoVersion, revision)
	return err
}
