package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Completion is the command "completion". The script that it prints calls the command again with --line.
type Completion struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
	Line  string `hidden:"" help:"Print the words that can complete this command line."`
}

// Help implements kong.HelpProvider.
func (*Completion) Help() string {
	return `Load the script in ~/.bashrc, or after compinit in ~/.zshrc. In fish, pipe it to source.

Example:
  eval "$(likewise completion bash)"`
}

// Run prints the script, or the candidates for --line.
func (c *Completion) Run(parsed *kong.Context, std Streams) error {
	if c.Line == "" {
		_, err := fmt.Fprintln(std.Out, map[string]string{
			"bash": `_likewise() { COMPREPLY=($(likewise completion bash --line="${COMP_LINE:0:COMP_POINT}")); }
complete -o default -F _likewise likewise`,
			// From a file in fpath, zsh runs this script as the function _likewise, at the first completion.
			"zsh": `#compdef likewise
_likewise() { compadd -- $(likewise completion zsh --line="${words[1,CURRENT]}") || _files; }
if [[ $funcstack[1] == _likewise ]]; then _likewise; else compdef _likewise likewise; fi`,
			"fish": `complete -c likewise -a '(likewise completion fish --line=(commandline -cp))'`,
		}[c.Shell])
		return err
	}

	start := strings.LastIndex(c.Line, " ") + 1
	prefix := c.Line[start:]
	for _, word := range nextWords(parsed.Model.Node, strings.Fields(c.Line[:start])) {
		if word != "" && strings.HasPrefix(word, prefix) && strings.HasPrefix(word, "-") == strings.HasPrefix(prefix, "-") {
			fmt.Fprintln(std.Out, word)
		}
	}

	return nil
}

// nextWords returns the subcommands, flags and enum values that can follow the typed words.
func nextWords(command *kong.Node, typed []string) (words []string) {
	for _, word := range typed {
		if i := slices.IndexFunc(command.Children, func(child *kong.Node) bool { return child.Name == word }); i >= 0 {
			command = command.Children[i]
		}
	}

	for _, flag := range slices.Concat(command.AllFlags(true)...) {
		if !flag.IsBool() && len(typed) > 0 && typed[len(typed)-1] == "--"+flag.Name {
			return flag.EnumSlice()
		}
		words = append(words, "--"+flag.Name)
	}

	for _, child := range command.Children {
		if !child.Hidden {
			words = append(words, child.Name)
		}
	}

	for _, argument := range command.Positional {
		words = append(words, argument.EnumSlice()...)
	}

	return words
}
