package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
	"github.com/alecthomas/kong"
)

const variablePrefix = "LIKEWISE_"

// variableOf returns the name of a flag's variable.
func variableOf(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// bindVariables gives a variable to each flag of the commands that embed [ConfigFlag].
func bindVariables(parser *kong.Kong) error {
	for _, flag := range configurableFlags(parser.Model) {
		flag.Tag.Envs = []string{variableOf(flag.Name)}
	}
	return nil
}

// setVariable returns the name of the flag's variable if that variable is set, and otherwise "".
func setVariable(flag *kong.Flag) string {
	if name := fileVariable(flag.Name); os.Getenv(name) != "" {
		return name
	}

	for _, name := range flag.Envs {
		if _, set := os.LookupEnv(name); set {
			return name
		}
	}
	return ""
}

// variableNote names the variable from which the flag of a [FlagError] got its value, if it did.
func variableNote(parsed *kong.Context, err error) string {
	wrong, ok := errors.AsType[*FlagError](err)
	isOnCommandLine := func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == wrong.Flag && !p.Resolved }
	if !ok || slices.ContainsFunc(parsed.Path, isOnCommandLine) {
		return ""
	}

	for _, flag := range parsed.Flags() {
		if name := setVariable(flag); flag.Name == wrong.Flag && name != "" {
			return fmt.Sprintf(" (--%s is from %s)", flag.Name, name)
		}
	}

	return ""
}

// knownVariables returns the names of the variables that any command reads.
func knownVariables(app *kong.Application) []string {
	known := []string{"LIKEWISE_POSTGRES_BIN"} // package deploy/local/postgres reads this variable itself
	for _, command := range app.Leaves(false) {
		for _, flag := range slices.Concat(command.AllFlags(false)...) {
			known = append(known, flag.Envs...)
			if name := fileVariable(flag.Name); name != "" {
				known = append(known, name)
			}
		}
	}

	return slices.Compact(slices.Sorted(slices.Values(known)))
}

// UnknownVariables returns the sorted names of the LIKEWISE_ variables that are set and that no command reads.
func UnknownVariables(app *kong.Application) []string {
	return slices.DeleteFunc(otherVariables(knownVariables(app)), func(name string) bool { return !strings.HasPrefix(name, variablePrefix) })
}

// otherVariables returns the sorted names of the variables that are set and are not in known.
func otherVariables(known []string) (others []string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); !slices.Contains(known, name) {
			others = append(others, name)
		}
	}

	slices.Sort(others)
	return others
}

// checkVariables rejects an unknown variable whose name is similar to a known name. The typo may be in the prefix.
func checkVariables(app *kong.Application) error {
	// Kubernetes sets variables for each Service. For a Service "likewise-peer", it sets LIKEWISE_PEER_PORT,
	// which is similar to LIKEWISE_PEER_CERT.
	fromKubernetes := regexp.MustCompile(`_(SERVICE_HOST|PORT(_\w+)?)$`)
	known := knownVariables(app)

	for _, name := range slices.DeleteFunc(otherVariables(known), fromKubernetes.MatchString) {
		if meant, ok := similarName(strings.ToUpper(name), known); ok {
			return fmt.Errorf("%s is not a variable of any command: rename it to %s, or unset it", name, meant)
		}
	}

	return nil
}

// similarName returns a known name from which name differs by a few typos, by the order of its words, or by a missing end.
func similarName(name string, known []string) (string, bool) {
	typos := func(candidate string) int { return levenshtein.ComputeDistance(name, candidate) }
	closest := slices.MinFunc(known, func(a, b string) int { return typos(a) - typos(b) })

	// A short name allows fewer typos, because two edits turn JOIN into an unrelated word such as JSON.
	if maxTypos := min(2, len(strings.TrimPrefix(closest, variablePrefix))/3); typos(closest) <= maxTypos {
		return closest, true
	}

	words := func(s string) []string { return slices.Sorted(strings.SplitSeq(s, "_")) }
	// A short name, such as LIKEWISE_DEV, can be the start of a known name by chance.
	isLong := len(name) >= len(variablePrefix)+7

	for _, candidate := range known {
		isCutOff := isLong && strings.HasPrefix(candidate, name[:len(name)-1]) // a plural may change the last letter
		if isCutOff || slices.Equal(words(name), words(candidate)) {
			return candidate, true
		}
	}

	return "", false
}
