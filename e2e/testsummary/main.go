// Command testsummary runs "go test -json" commands and summarizes their results.
//
//	testsummary NOTE -- COMMAND [-- COMMAND]...
//
// It prints a line per package, the output of failed tests, and a last line with
// the totals and NOTE. It exits with status 1 if a command fails or no test passes.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

func main() {
	os.Exit(run(context.Background(), os.Args[1:], os.Stdout)) //nolint:forbidigo // main owns the root context and the exit status
}

func run(ctx context.Context, args []string, out io.Writer) int {
	commands := split(args)
	s := summary{out: out, output: map[testID][]string{}, totals: map[string]int{}, skips: map[string]int{}}
	began, verdict, status := time.Now(), "PASS", 0
	for _, command := range commands[1:] {
		if err := s.execute(ctx, command); err != nil {
			fmt.Fprintf(out, "%s: %v\n", command[0], err)
			verdict, status = "FAIL", 1
		}
	}
	if s.totals["pass"] == 0 {
		verdict, status = "FAIL", 1
	}
	fmt.Fprintf(out, "%s in %s: %s; %s\n", verdict, time.Since(began).Round(time.Second), &s, strings.Join(commands[0], " "))
	return status
}

// split splits arguments at each "--".
func split(args []string) [][]string {
	if i := slices.Index(args, "--"); i >= 0 {
		return append([][]string{args[:i]}, split(args[i+1:])...)
	}
	return [][]string{args}
}

// testID names a test, or a package if Test is empty.
type testID struct{ Package, Test string }

// event is a line of "go test -json".
type event struct {
	testID
	Action, Output string
}

type summary struct {
	out            io.Writer
	output         map[testID][]string // of running tests and packages
	totals         map[string]int      // tests and subtests by result
	skips          map[string]int      // skipped tests by reason
	failedPackages []string
}

func (s *summary) execute(ctx context.Context, command []string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // the Makefile names the commands
	cmd.Stderr = os.Stderr
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	for lines := bufio.NewReader(pipe); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e.Output = string(line)
		}
		s.add(e)
	}
	return cmd.Wait()
}

func (s *summary) add(e event) {
	switch {
	case e.Package == "": // compiler errors, and lines that are not JSON
		fmt.Fprint(s.out, e.Output)
	case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
		s.output[e.testID] = append(s.output[e.testID], e.Output)
	case e.Action == "pass" || e.Action == "fail" || e.Action == "skip":
		lines := s.output[e.testID]
		delete(s.output, e.testID)
		if e.Test == "" {
			s.endPackage(e, lines)
		} else {
			s.endTest(e, strings.Join(lines, ""))
		}
	}
}

var logMessage = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (.+)`)

func (s *summary) endTest(e event, output string) {
	s.totals[e.Action]++
	switch e.Action {
	case "fail":
		fmt.Fprint(s.out, output)
	case "skip":
		reason := "no reason given"
		if messages := logMessage.FindAllStringSubmatch(output, -1); messages != nil {
			reason = messages[len(messages)-1][1]
		}
		s.skips[reason]++
	}
}

func (s *summary) endPackage(e event, lines []string) {
	switch {
	case e.Action == "pass" && len(lines) > 0:
		fmt.Fprint(s.out, lines[len(lines)-1])
	case e.Action == "fail":
		s.failedPackages = append(s.failedPackages, e.Package)
		for id, unfinished := range s.output { // after a timeout or a crash, tests have no result
			if id.Package == e.Package {
				fmt.Fprintf(s.out, "%s--- UNFINISHED: %s\n", strings.Join(unfinished, ""), id.Test)
			}
		}
		fmt.Fprint(s.out, strings.Join(lines, ""))
	}
}

func (s *summary) String() string {
	var line strings.Builder
	fmt.Fprintf(&line, "%d passed, %d failed, %d skipped", s.totals["pass"], s.totals["fail"], s.totals["skip"])
	for _, reason := range slices.Sorted(maps.Keys(s.skips)) {
		fmt.Fprintf(&line, " (%d: %s)", s.skips[reason], reason)
	}
	if len(s.failedPackages) > 0 {
		fmt.Fprintf(&line, "; failed packages: %s", strings.Join(s.failedPackages, " "))
	}
	return line.String()
}
