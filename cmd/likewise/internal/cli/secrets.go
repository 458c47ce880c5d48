package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// secretFlags matches the flags, of all commands, that may hold a secret.
var secretFlags = regexp.MustCompile(`^(\w+-url|jwt(-second)?-secret|webhook-.*|gossip(-second)?-key|kafka-password|peer-proxy|token|to)$`)

// fileVariable returns the variable that names a file with a flag's value. It returns "" unless the flag is a secret.
func fileVariable(flag string) string {
	if !secretFlags.MatchString(flag) {
		return ""
	}
	return variableOf(flag) + "_FILE"
}

// resolveSecret returns the value in the flag's file, or nil without such a file. kong calls it for each flag that is
// not on the command line.
func resolveSecret(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	variable := fileVariable(flag.Name)

	switch {
	case os.Getenv(variable) == "":
		return nil, nil
	case os.Getenv(variableOf(flag.Name)) != "":
		return nil, fmt.Errorf("%s and %s are both set: unset one", variableOf(flag.Name), variable)
	default:
		return readSecret(variable)
	}
}

// RereadSecret returns the current value of a flag that had the value initial at the start. Only a value from a regular
// file can change: a pipe cannot be read twice.
func RereadSecret(flag, initial string) (string, error) {
	variable := fileVariable(flag)
	path := os.Getenv(variable)
	if path == "" || initial == "" { // an empty value means that the command lacks the flag
		return initial, nil
	}

	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { //nolint:gosec // the operator names the file
		return initial, nil
	}

	return readSecret(variable)
}

// readSecret reads the file that a variable names, and removes its final line breaks.
func readSecret(variable string) (string, error) {
	content, err := ReadFile(os.Getenv(variable))
	if err != nil { // the outer error quotes the path, which may be a misplaced secret
		return "", fmt.Errorf("read %s: %w", variable, cmp.Or(errors.Unwrap(err), err))
	}

	secret := strings.TrimRight(string(content), "\r\n")
	if secret == "" {
		return "", fmt.Errorf("read %s: the file is empty", variable)
	}

	return secret, nil
}
