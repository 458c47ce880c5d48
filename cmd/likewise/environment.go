package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

const variablePrefix = "LIKEWISE_"

// variableOf returns the name of a flag's environment variable.
func variableOf(flag *kong.Flag) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
}

// knownVariables returns the sorted names of the environment variables that any command reads.
func knownVariables(app *kong.Application) []string {
	known := []string{"LIKEWISE_POSTGRES_BIN"} // package deploy/local/postgres reads this variable itself
	for _, command := range app.Leaves(false) {
		for _, flag := range slices.Concat(command.AllFlags(false)...) {
			if readsEnvironment(command.Name, flag) {
				known = append(known, variableOf(flag))
			}
		}
	}
	slices.Sort(known)
	return slices.Compact(known)
}

// unknownVariables returns the sorted names of the variables that are set, begin with prefix, and are read by no command.
func unknownVariables(app *kong.Application, prefix string) (unknown []string) {
	known := knownVariables(app)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, prefix) && !slices.Contains(known, name) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// misspeltVariables returns an error for each unknown variable whose name is close to a known name.
func misspeltVariables(app *kong.Application) (found problems) {
	// Kubernetes sets variables for each Service. For a Service "likewise-peer", it sets LIKEWISE_PEER_PORT,
	// which is close to LIKEWISE_PEER_CERT.
	fromKubernetes := regexp.MustCompile(`_(SERVICE_HOST|PORT(_\w+)?)$`)
	known := knownVariables(app)
	for _, name := range slices.DeleteFunc(unknownVariables(app, ""), fromKubernetes.MatchString) { // the typo may be in the prefix
		if meant, ok := closeName(strings.ToUpper(name), known); ok {
			found = append(found, fmt.Errorf("%s is not a variable of any command: rename it to %s, or unset it", name, meant))
		}
	}
	return found
}

// closeName returns a known name from which name differs by a few typos, by the order of its words, or by a missing end.
func closeName(name string, known []string) (string, bool) {
	closest := slices.MinFunc(known, func(a, b string) int { return distance(name, a) - distance(name, b) })
	// A short name allows fewer typos, because two edits turn JOIN into an unrelated word such as JSON.
	if maxTypos := min(2, len(strings.TrimPrefix(closest, variablePrefix))/3); distance(name, closest) <= maxTypos {
		return closest, true
	}
	words := func(s string) []string { return slices.Sorted(strings.SplitSeq(s, "_")) }
	// A short name, such as LIKEWISE_DEV, can be the start of a known name by chance.
	isLong := len(name) >= len(variablePrefix)+7
	for _, candidate := range known {
		if slices.Equal(words(name), words(candidate)) || isLong && strings.HasPrefix(candidate, name[:len(name)-1]) { // a plural may change the last letter
			return candidate, true
		}
	}
	return "", false
}
