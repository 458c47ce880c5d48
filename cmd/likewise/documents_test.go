package main

import (
	"encoding/base64"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/storagetest"
)

// commandLines returns the arguments of each likewise command in a shell script.
func commandLines(script string) (lines [][]string) {
	command := regexp.MustCompile(`(?m)(?:^|[ (]|bin/)likewise ([a-z-][^#|&>)\[\n]*)`)
	notArguments := regexp.MustCompile(`\\\n|\d>|(createdb|exec|exec -T) likewise`)
	script = strings.NewReplacer(`"$ADMIN_URL"`, "postgres://localhost/x", `"$FROM"`, "1h", `"`, "", "'", "").Replace(script)
	script = notArguments.ReplaceAllStringFunc(script, func(match string) string {
		if match == "\\\n" {
			return ""
		}
		return ">"
	})
	for _, match := range command.FindAllStringSubmatch(script, -1) {
		lines = append(lines, strings.Fields(match[1]))
	}
	return lines
}

// setExampleVariables sets the variables that the documents tell the reader to export.
func setExampleVariables(t *testing.T) {
	t.Helper()
	t.Setenv("LIKEWISE_DATABASE_URL", "postgres://localhost/x")
	t.Setenv("LIKEWISE_WEBHOOK_SECRET", "whsec_"+base64.StdEncoding.EncodeToString(make([]byte, 32)))
}

// parseLine parses a command line after it adds the secrets that the documents pass in variables.
func parseLine(t *testing.T, args []string) (*kong.Context, error) {
	t.Helper()
	if args[0] == "serve" && !slices.Contains(args, "--dev-secret") {
		args = append(slices.Clone(args), "--jwt-secret", strings.Repeat("s", 32))
	}
	if slices.Contains(args, "--join") {
		args = append(slices.Clone(args), "--gossip-key", base64.StdEncoding.EncodeToString(make([]byte, 32)))
	}
	if slices.Equal(args[:min(2, len(args))], []string{"set", "cat"}) && !slices.Contains(args, "--user") {
		args = append(slices.Clone(args), "--user", "alice") // instead of LIKEWISE_TOKEN
	}
	parser, _ := newParser(t)
	return parser.Parse(args)
}

func requireParses(t *testing.T, args []string) *kong.Context {
	t.Helper()
	parsed, err := parseLine(t, args)
	require.NoError(t, err, args)
	return parsed
}

// readRepository returns the files of the repository whose paths match pattern, in the order of their paths.
func readRepository(t *testing.T, pattern string) (texts []string) {
	t.Helper()
	root, wanted := os.DirFS("../.."), regexp.MustCompile(pattern)
	require.NoError(t, fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (entry.Name() == "node_modules" || entry.Name() == ".git") && entry.IsDir() {
			return fs.SkipDir
		}
		if err != nil || !wanted.MatchString(path) || path == "CHANGELOG.md" {
			return err
		}
		text, err := fs.ReadFile(root, path)
		texts = append(texts, string(text))
		return err
	}))
	return texts
}

// documentedLines returns the command lines in the code blocks of all documents, and those in the running text.
func documentedLines(t *testing.T) (inBlocks, inText [][]string) {
	t.Helper()
	code := regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)```|^    (likewise [^\n]*)|`([^`\n]+)`")
	for _, document := range readRepository(t, `\.md$`) {
		for _, match := range code.FindAllStringSubmatch(document, -1) {
			if match[1] == "sh" || match[1] == "console" || match[3] != "" {
				inBlocks = append(inBlocks, commandLines(match[2]+match[3])...)
			}
			inText = append(inText, commandLines(match[4])...)
		}
	}
	require.Greater(t, len(inBlocks), 30, "the pattern must find the documents' commands")
	return inBlocks, inText
}

// A line in a code block must be complete. A line in the text may lack arguments, but its command and flags must exist.
func TestDocumentedCommandsParse(t *testing.T) {
	setExampleVariables(t)
	inBlocks, inText := documentedLines(t)
	for _, args := range inBlocks {
		if !strings.HasPrefix(args[len(args)-1], "--help") {
			requireParses(t, args)
		}
	}
	parser, _ := newParser(t)
	for _, args := range inText {
		traced, _ := kong.Trace(parser, slices.DeleteFunc(args, func(arg string) bool { return arg == "--help-all" }))
		require.NoError(t, traced.Error, args)
	}
}

// TestDocumentedCommandsRun runs each distinct line of the documents' code blocks, against one node that poses as the demo.
func TestDocumentedCommandsRun(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "the documents describe PostgreSQL")
	// Other tests run these lines' commands: they take long, do not end, or need more than PostgreSQL and one node.
	skipped := regexp.MustCompile(`^(demo|relay|resend|restore|clear undo) ?|--follow|--join|--domain|--survive region --roles`)
	serve := []string{"--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0", "--jwt-secret", cli.DevSecret}
	dir, database, topologyDatabase := t.TempDir(), storagetest.EmptyURL(t), storagetest.URL(t)
	node := startNode(t, slices.Concat([]string{"serve", "--region", "eu", "--video-ids", ".+", "--database-url", database}, serve))
	var state strings.Builder
	require.NoError(t, cli.PrintJSON(&state, cli.Deployment{
		PID: os.Getpid(), DatabaseURL: database, Regions: []cli.RegionAddrs{{Name: "eu", Addrs: []string{node.addr}, OpsAddrs: []string{node.ops}}},
	}))
	for name, content := range map[string]string{
		"likewise-demo.json": state.String(),
		"ratings.csv":        "userId,movieId,rating,timestamp\n7,31,4.5,1260759144\n",
		"counters.csv":       "video_id,likes,dislikes\nowl,3,1\n",
		"likes.csv":          "user_id,video_id,reaction,created_at\n42,dog,LIKE,2020-01-01T00:00:00Z\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	self, err := os.Executable()
	require.NoError(t, err)
	token, err := cli.SigningFlags{}.Mint("alice", time.Hour)
	require.NoError(t, err)

	lines, _ := documentedLines(t)
	lines = slices.Insert(lines, 0, []string{"user", "erase", "zoe"}) // writes nodes.log, whatever the order of the documents
	done := map[string]bool{}
	for _, args := range lines {
		line := strings.Join(args, " ")
		if done[line] || skipped.MatchString(line) {
			continue
		}
		done[line] = true
		cmd := exec.CommandContext(t.Context(), self, args...)
		cmd.Dir, cmd.Env = dir, []string{runMainVariable + "=1", "XDG_RUNTIME_DIR=" + dir}
		switch {
		case args[0] == "serve":
			flags := serve
			if slices.Contains(args, "--dev-secret") {
				flags = serve[:4]
			}
			require.Equal(t, cli.StatusOK, startNode(t, slices.Concat(args, flags, []string{"--database-url", database})).stop(), line)
			continue
		case args[0] == "migrate" && !slices.Contains(args, "--print"):
			cmd.Args = append(cmd.Args, "--database-url", storagetest.EmptyURL(t))
		case args[0] == "topology":
			cmd.Env = append(cmd.Env, "LIKEWISE_DATABASE_URL="+topologyDatabase)
		case args[0] == "set" && !slices.Contains(args, "--user"):
			cmd.Env = append(cmd.Env, "LIKEWISE_TOKEN="+token)
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("likewise %s: %v\n%s", line, err, out)
		}
		if strings.HasPrefix(line, "user erase") && !slices.Contains(args, "--repeat") { // "user erase --repeat nodes.log" reads the receipt
			require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes.log"), out, 0o600))
		}
	}
	t.Logf("ran %d lines", len(done))
}
