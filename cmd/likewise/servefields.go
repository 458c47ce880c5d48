package main

import (
	"errors"
	"regexp"
	"strings"
)

// flagOfField returns the flag that sets a field of regions.Config or membership.GossipConfig.
func flagOfField(field string) (string, bool) {
	flag, ok := map[string]string{ //nolint:gosec // names of flags, not secrets
		"Region":      "region",
		"Deadline":    "deadline",
		"MaxDeadline": "max-deadline",
		"IdleTimeout": "idle-timeout",

		"HTTP.CORSOrigins":  "cors-origins",
		"HTTP.AllowedHosts": "allowed-hosts",
		"HTTP.CountsMaxAge": "counts-http-max-age",

		"Auth.Secret":       "jwt-secret",
		"Auth.SecondSecret": "jwt-second-secret",
		"Auth.JWKSFile":     "jwks-file",
		"Auth.JWKSURL":      "jwks-url",
		"Auth.JWKSRefresh":  "jwks-refresh",
		"Auth.Audience":     "jwt-audience",
		"Auth.Algorithms":   "jwt-algorithms",
		"Auth.Leeway":       "jwt-leeway",

		"Counts.Videos":       "counts-videos",
		"Counts.RefreshAfter": "counts-refresh",
		"Counts.MaxAge":       "counts-max-age",
		"Counts.MaxStale":     "counts-max-stale",

		"Peers.Proxy":      "peer-proxy",
		"Peers.HopTimeout": "peer-timeout",

		"BindAddr":      "gossip-listen",
		"AdvertiseAddr": "gossip-advertise",
		"Seeds":         "join",
		"Key":           "gossip-key",
		"SecondKey":     "gossip-second-key",
		"RejoinEvery":   "gossip-rejoin",
	}[field]
	return flag, ok
}

// flagHint returns advice for the end of a flag's error. The advice applies only to the command line.
func flagHint(flag string) string {
	switch flag {
	case "jwt-secret":
		return `; "openssl rand -base64 32" prints a good secret, and on your own machine --dev-secret is enough`
	case "gossip-key", "gossip-second-key":
		return `; "openssl rand -base64 32" prints a good key`
	default:
		return ""
	}
}

// flagErrors translates the error of a package's Validate method, whose lines have the form
// "Field: problem". It replaces the name of each field by the name of its flag.
//
// It skips the fields that flagOfField does not list. Their values come later, from files, listeners
// or the database, and the package's constructor validates them.
func flagErrors(err error) error {
	if err == nil {
		return nil
	}
	var errs []error
	for line := range strings.SplitSeq(err.Error(), "\n") {
		field, problem, _ := strings.Cut(line, ": ")
		if flag, ok := flagOfField(field); ok {
			errs = append(errs, newFlagError(flag, problem))
		}
	}
	return gather(errs...)
}

// newFlagError returns the error for a flag. The error also lists each flag whose field the problem mentions.
func newFlagError(flag, problem string) error {
	flags := []string{flag}
	quotedOrField := regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\b[A-Z]\w*(?:\.[A-Z]\w*)*`) // a quoted value stays unchanged
	problem = quotedOrField.ReplaceAllStringFunc(problem, func(word string) string {
		other, ok := flagOfField(word)
		if !ok {
			return word
		}
		flags = append(flags, other)
		return "--" + other
	})
	return &flagError{flags, errors.New(problem + flagHint(flag))}
}
