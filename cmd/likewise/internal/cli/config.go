package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"gopkg.in/yaml.v3"
)

// ConfigFlag makes the command that embeds it read its flags from variables and from a file.
type ConfigFlag struct {
	Config string `placeholder:"FILE" help:"Read flags from this YAML file."`
}

// configFlag returns the flag --config, or nil if flags lacks it.
func configFlag(flags []*kong.Flag) *kong.Flag {
	if i := slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Name == "config" }); i >= 0 {
		return flags[i]
	}
	return nil
}

// configurableFlags returns the flags that a variable or a file can set, of all commands that have --config.
func configurableFlags(app *kong.Application) (flags []*kong.Flag) {
	for _, command := range app.Children {
		if configFlag(command.Flags) != nil {
			flags = append(flags, command.Flags...)
		}
	}

	return slices.DeleteFunc(flags, func(f *kong.Flag) bool { return f.Tag.Has("lineonly") })
}

// loadSettings checks the environment of serve, and adds the file of --config as a source of flags.
// kong calls it for each element of the command line.
func loadSettings(parsed *kong.Context, element *kong.Path) error {
	if element.Flag != nil { // the command line wins over a secret's file, also in RereadSecret
		return os.Unsetenv(fileVariable(element.Flag.Name))
	}

	flag := configFlag(element.Flags)
	if flag == nil {
		return nil
	}

	if element.Command.Name == "serve" {
		if err := checkVariables(parsed.Model); err != nil {
			return err
		}
	}

	path, _ := parsed.FlagValue(flag).(string)
	if path == "" {
		return nil
	}

	file, err := readConfig(path, parsed.Model)
	if err != nil {
		return FlagErrorf("config", "%w", err)
	}

	parsed.AddResolver(kong.ResolverFunc(file.resolve))
	return nil
}

// configFile maps the names of flags to their values.
type configFile map[string]yaml.Node

// readConfig reads a file of flags. It accepts the flags of both serve and migrate, so that they can share a file.
func readConfig(path string, app *kong.Application) (configFile, error) {
	raw, err := ReadFile(path)
	if err != nil {
		return nil, err
	}

	var file configFile
	decoder := yaml.NewDecoder(bytes.NewReader(raw))
	if err := decoder.Decode(&file); err != nil && !errors.Is(err, io.EOF) { // Decode rejects a repeated key
		return nil, fmt.Errorf("%s: want lines such as \"region: eu\": %w", path, err)
	}
	if !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF) {
		return nil, fmt.Errorf("%s: want one YAML document", path)
	}

	var known []string
	for _, flag := range configurableFlags(app) {
		if flag.Name != "config" {
			known = append(known, flag.Name)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(file)) {
		if slices.Contains(known, key) {
			continue
		}
		if meant, ok := similarName(key, known); ok {
			return nil, fmt.Errorf("%s: unknown key %s: rename it to %s", path, key, meant)
		}
		return nil, fmt.Errorf("%s: %s is not a flag that a file can set", path, key)
	}

	return file, nil
}

// resolve returns a flag's value as it would be typed. It returns nil if the flag's variable is set, because
// kong would prefer the file.
func (f configFile) resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	node, ok := f[flag.Name]
	if !ok || setVariable(flag) != "" {
		return nil, nil
	}

	var list []string
	var value *string
	switch {
	case flag.IsSlice() && node.Decode(&list) == nil && list != nil:
		return strings.Join(list, ","), nil
	case node.Decode(&value) == nil && value != nil:
		return *value, nil
	default:
		return nil, fmt.Errorf("line %d of --config: want a value", node.Line)
	}
}
