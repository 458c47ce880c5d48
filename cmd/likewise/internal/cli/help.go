package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

func wantsHelp(traced *kong.Context) bool {
	return slices.ContainsFunc(traced.Path, func(p *kong.Path) bool { return p.Flag == traced.Model.HelpFlag })
}

// hideGroupedFlags limits the help to the basic flags, and adds a pointer to --help-all.
func hideGroupedFlags(traced *kong.Context) {
	hidden := 0
	for _, flag := range traced.Flags() {
		if flag.Group != nil && !flag.Hidden {
			flag.Hidden = true
			hidden++
		}
	}

	if hidden > 0 {
		traced.Selected().Help += fmt.Sprintf(" --help-all shows %s.", Plural(hidden, "more flag"))
	}
}

func printHelp(options kong.HelpOptions, traced *kong.Context) error {
	traced.Model.HelpFlag.Hidden = true
	for node := traced.Selected(); node != nil; node = node.Parent {
		node.Group = nil // otherwise subcommands appear under the title of their parent's group
	}

	return kong.DefaultHelpPrinter(options, traced)
}

// describeValue returns the help of a flag or an argument, followed by its default and its variable.
func describeValue(value *kong.Value) string {
	var notes []string
	if value.Default != "" {
		notes = append(notes, "default "+value.Default)
	}
	for _, name := range value.Tag.Envs {
		if secretFlags.MatchString(value.Name) {
			name += "[_FILE]"
		}
		notes = append(notes, "$"+name)
	}

	if len(notes) == 0 {
		return value.Help
	}
	return fmt.Sprintf("%s (%s)", value.Help, strings.Join(notes, ", "))
}
