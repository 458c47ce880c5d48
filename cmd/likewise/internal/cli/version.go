package cli

import (
	"errors"
	"fmt"
	"runtime/debug"
)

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
		return PrintJSON(std.Out, map[string]string{"version": info.Main.Version, "go": info.GoVersion, "revision": revision})
	}
	_, err := fmt.Fprintln(std.Out, "likewise", info.Main.Version, info.GoVersion, revision)
	return err
}
