// Package cli holds what the commands of likewise share: parsing, help, exit statuses, output, and the flags that
// name a node or a database.
//
// A command is a kong struct. This package adds four conventions to kong's tags:
//
//   - --help shows the flags without a group. --help-all also shows the flags with a group.
//   - A command that embeds [ConfigFlag] reads each flag from a LIKEWISE_ variable and from a YAML file, unless the
//     flag has the tag lineonly. Other commands read only the variables in their env tags.
//   - A flag that may hold a secret also reads the file that its variable with the suffix _FILE names: see secretFlags.
//   - The values of an enum match in upper and lower case.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// Streams are a command's standard output and standard error.
type Streams struct{ Out, Err io.Writer }

// Run parses args into grammar, runs the selected command, and returns the exit status. It prints an error as one line.
func Run(ctx context.Context, grammar any, args []string, std Streams, options ...kong.Option) int {
	options = append(options, kong.Writers(std.Out, std.Err), kong.Bind(std), kong.BindTo(ctx, (*context.Context)(nil)))
	parser, err := NewParser(grammar, options...)
	if err != nil {
		return report(std, nil, err)
	}

	// kong would replace invalid bytes with U+FFFD, so a command would use another id.
	if i := slices.IndexFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }); i >= 0 {
		return report(std, nil, Usagef("argument %d is not UTF-8", i+1))
	}

	args, showAll := normalizeArgs(args)
	if traced, _ := kong.Trace(parser, args); wantsHelp(traced) {
		if !showAll {
			hideGroupedFlags(traced)
		}
		return report(std, traced, traced.PrintUsage(false))
	}

	parsed, err := parser.Parse(args)
	if failed, ok := errors.AsType[*kong.ParseError](err); ok {
		return report(std, failed.Context, WithStatus(StatusUsage, err))
	}

	return report(std, parsed, runWithData(ctx, parsed))
}

// NewParser returns the parser that [Run] uses.
func NewParser(grammar any, options ...kong.Option) (*kong.Kong, error) {
	return kong.New(grammar, append(options,
		kong.Name("likewise"),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 110}),
		kong.Help(printHelp),
		kong.ValueFormatter(describeValue),
		kong.PostBuild(bindVariables),
		kong.PostBuild(ignoreCaseOfEnums),
		kong.PostBuild(acceptNegativeValues),
		kong.Resolvers(kong.ResolverFunc(resolveSecret)),
		kong.WithBeforeResolve(loadSettings),
	)...)
}

// normalizeArgs accepts other common spellings of --help and version. It also replaces --help-all with --help.
func normalizeArgs(args []string) (normalized []string, helpAll bool) {
	switch i := slices.Index(args, "--help-all"); {
	case i >= 0 && !slices.Contains(args[:i], "--"): // an argument after "--" is a value, such as a video id
		return slices.Replace(slices.Clone(args), i, i+1, "--help"), true
	case len(args) == 0:
		return []string{"--help"}, false
	case args[0] == "help":
		return slices.Concat(args[1:], []string{"--help"}), false
	case args[0] == "--version":
		return slices.Concat([]string{"version"}, args[1:]), false
	default:
		return args, false
	}
}

func ignoreCaseOfEnums(parser *kong.Kong) error {
	return kong.Visit(parser.Model, func(node kong.Visitable, next kong.Next) error {
		if value, ok := node.(*kong.Value); ok && value.Enum != "" {
			mapper := value.Mapper
			value.Mapper = kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
				if err := mapper.Decode(ctx, target); err != nil {
					return err
				}

				text := reflect.Indirect(target) // an optional flag is a pointer
				for _, word := range value.EnumSlice() {
					if text.Kind() == reflect.String && strings.EqualFold(word, text.String()) {
						text.SetString(word)
					}
				}

				return nil
			})
		}

		return next(nil)
	})
}

// acceptNegativeValues lets a flag take a value such as -1 or 0,-1. kong would read -1 as another flag.
func acceptNegativeValues(parser *kong.Kong) error {
	negative := regexp.MustCompile(`^([^-].*,)?-\d`)

	return kong.Visit(parser.Model, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok && !flag.IsBool() {
			mapper := flag.Mapper
			flag.Mapper = kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
				if negative.MatchString(ctx.Scan.Peek().String()) {
					ctx.Scan.PushTyped(ctx.Scan.Pop().Value, kong.FlagValueToken)
				}
				return mapper.Decode(ctx, target)
			})
		}

		return next(nil)
	})
}

// report prints err as one line on standard error, and returns its exit status. parsed may be nil.
func report(std Streams, parsed *kong.Context, err error) int {
	if err == nil {
		return StatusOK
	}
	if isBrokenPipe(std.Out, err) {
		return StatusBrokenPipe
	}

	text := hideSecret(err.Error())
	command := "likewise"
	if parsed != nil && parsed.Selected() != nil {
		command = parsed.Selected().FullPath()
		for node := parsed.Selected(); node.Parent != nil; node = node.Parent {
			text = strings.TrimPrefix(text, node.Path()+": ") // kong adds this prefix to the errors of Validate
		}
		text += variableNote(parsed, err)
	}

	status := StatusOf(err)
	if status == StatusUsage {
		text += fmt.Sprintf("; see %q", command+" --help")
	}

	// Libraries and errors.Join write several lines.
	text = strings.NewReplacer(":\n  ", ": ", ":\n\t", ": ", "\n\t", "; ", "\n", "; ", "\r", "").Replace(text)
	fmt.Fprintf(std.Err, "likewise: %s\n", text)

	return status
}

// hideSecret removes a long value that an error of kong or of the YAML parser quotes. The value may be a misplaced secret.
func hideSecret(text string) string {
	quoted := regexp.MustCompile(`(?:but got "|unexpected argument |unknown anchor ')([^\s"']{20,})`).FindStringSubmatch(text)
	if quoted == nil {
		return text
	}

	return strings.ReplaceAll(text, quoted[1], "(hidden)")
}
