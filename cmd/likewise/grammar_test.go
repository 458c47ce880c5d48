package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
)

func newParser(t *testing.T) (*kong.Kong, *commands) {
	t.Helper()
	grammar := &commands{}
	parser, err := cli.NewParser(grammar, parserOptions()...)
	require.NoError(t, err)
	return parser, grammar
}

// parseServe parses a valid serve command with more flags.
func parseServe(t *testing.T, flags ...string) (*commands, error) {
	t.Helper()
	parser, grammar := newParser(t)
	_, err := parser.Parse(append(strings.Fields("serve --dev-secret --database-url postgres://localhost/x"), flags...))
	return grammar, err
}

func TestHelpExplainsEveryFlagAndHasAnExample(t *testing.T) {
	setExampleVariables(t)
	t.Setenv("COLUMNS", "100")
	parser, _ := newParser(t)
	for _, command := range parser.Model.Leaves(true) {
		t.Run(command.Path(), func(t *testing.T) {
			status, help, _ := invoke(t, append(strings.Fields(command.Path()), "--help-all")...)
			require.Equal(t, cli.StatusOK, status)
			help = strings.Join(strings.Fields(help), " ")
			require.NotContains(t, help, "takes the default")
			for _, flag := range slices.Concat(command.AllFlags(true)[1:]...) { // the first group holds --help
				require.NotEmpty(t, flag.Help, flag.Name)
				require.Contains(t, help, "--"+flag.Name)
				if flag.Default != "" {
					require.Contains(t, help, "(default "+flag.Default, flag.Name)
				}
				for _, variable := range flag.Envs {
					require.Regexp(t, `\$`+variable+`(\[_FILE])?\)`, help)
				}
			}
			_, example, _ := strings.Cut(command.Detail, "Example")
			lines := commandLines(example)
			require.NotEmpty(t, lines, "the help needs an example")
			require.Len(t, slices.DeleteFunc(lines, func(args []string) bool { return args[0] != strings.Fields(command.Path())[0] }), 1)
			require.Equal(t, command.Path(), requireParses(t, lines[0]).Selected().Path())
		})
	}
}

// Client commands often run in a node's environment, where LIKEWISE_REGION names the node's region.
func TestVariablesOfOtherCommandsThanServeAndMigrate(t *testing.T) {
	t.Parallel()
	parser, _ := newParser(t)
	for _, command := range parser.Model.Leaves(false) {
		for _, flag := range slices.Concat(command.AllFlags(true)[1:]...) {
			variable := "LIKEWISE_" + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
			if command.Name == "serve" || command.Name == "migrate" {
				require.Equal(t, []string{variable}, flag.Envs)
			} else if len(flag.Envs) > 0 {
				require.Equal(t, []string{variable}, flag.Envs)
				require.Regexp(t, `^(addr|to|dead-letter-file|token|ca|data|database-url|schema|postgres-\w+|jwt-.*|webhook-.*|kafka-\w+|listen|domain|tls-cert)$`, flag.Name, command.Path())
			}
		}
	}
}

func TestConfigFlagWinsOverVariableAndVariableOverFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "likewise.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`
listen: 127.0.0.1:1001
name: file
region: file
deadline: 2s
private-counts: true
allowed-hosts: [a.example, b.example]
regions: [eu, us] # a flag of migrate
`), 0o600))
	t.Setenv("LIKEWISE_CONFIG", file)
	t.Setenv("LIKEWISE_NAME", "variable")
	t.Setenv("LIKEWISE_LISTEN", "127.0.0.1:1002")

	parsed, err := parseServe(t, "--listen", "127.0.0.1:1003")
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:1003", parsed.Serve.Listen)
	require.Equal(t, "variable", parsed.Serve.Server.Node)
	require.Equal(t, "file", parsed.Serve.Region)
	require.Equal(t, 2*time.Second, parsed.Serve.Server.Deadline)
	require.True(t, parsed.Serve.Server.PrivateCounts)
	require.Equal(t, []string{"a.example", "b.example"}, parsed.Serve.Server.HTTP.AllowedHosts)
}

func TestConfigFileErrors(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"lisen: :1":                   "unknown key lisen: rename it to listen",
		"serve:\n  region: eu":        "serve is not a flag that a file can set",
		"config: x":                   "config is not a flag that a file can set",
		"yes: true":                   "yes is not a flag that a file can set",
		"region: eu\nregion: us":      `"region" already defined at line 1`,
		"region: [":                   "want lines such as",
		"region: eu\n---\nregion: us": "want one YAML document",
		"name:":                       "--name: line 1 of --config: want a value",
		"name: [a, b]":                "--name: line 1 of --config: want a value",
		"dev-secret: maybe":           "--dev-secret: ",
		"# an empty file is valid":    "--database-url",
	} {
		file := filepath.Join(t.TempDir(), "likewise.yaml")
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		status, _, stderr := invoke(t, "serve", "--config", file, "--jwt-secret", cli.DevSecret)
		require.Equal(t, cli.StatusUsage, status, content)
		require.Contains(t, stderr, want)
		requireOneLine(t, stderr)
	}
}

func TestMisspeltVariableStopsServe(t *testing.T) {
	for misspelt, meant := range map[string]string{
		"LIKEWISE_PRIVATE_COUNT": "PRIVATE_COUNTS", "likewise_private_counts": "PRIVATE_COUNTS", "LIKEWSE_PRIVATE_COUNTS": "PRIVATE_COUNTS",
		"LIKEWISE_REGOIN": "REGION", "LIKEWISE_JWKS_URI": "JWKS_URL", "LIKEWISE_TRUSTED_PROXY": "TRUSTED_PROXIES",
		"LIKEWISE_COUNTS_PRIVATE": "PRIVATE_COUNTS", "LIKEWISE_PRIVATE": "PRIVATE_COUNTS", "LIKEWISE_JWT_AUD": "JWT_AUDIENCE",
	} {
		t.Run(misspelt, func(t *testing.T) {
			t.Setenv(misspelt, "true")
			_, err := parseServe(t)
			require.ErrorContains(t, err, misspelt+" is not a variable of any command: rename it to LIKEWISE_"+meant+",")
		})
	}
}

func TestUnrelatedVariableIsOnlyLogged(t *testing.T) {
	ofOtherCommands := strings.Fields("ADDR TOKEN CA REGIONS POSTGRES_URL POSTGRES_BIN")
	ofKubernetes := strings.Fields("SERVICE_HOST SERVICE_PORT_HTTP PORT PORT_8080_TCP_ADDR PEER_PORT")
	ofTests := strings.Fields(`BINARY BUF CLOCK_OFFSET COUNTING FULL_SIZE GOLDEN JOB_DATABASE_URL JSON PICTURES POSTGRES_12_BIN
		SEED SIM_SEEDS SOAK TEST_DATABASE TEST_DATABASE_URL TEST_REPORT UNGUARDED URL USER`)
	for _, name := range slices.Concat(ofOtherCommands, ofKubernetes, ofTests) {
		t.Setenv("LIKEWISE_"+name, "may be secret")
	}
	// The node cannot listen on this address, and ends at once. At debug level, the node still writes its log.
	_, _, stderr := invoke(t, "serve", "--dev-secret", "--log-level", "debug",
		"--listen", "192.0.2.1:8080", "--dev-secret-public", "--database-url", "postgres://127.0.0.1:1/x")
	require.Regexp(t, `unknown environment variables.*"LIKEWISE_BINARY"`, stderr)
	require.NotContains(t, stderr, "may be secret")
	for _, name := range ofOtherCommands {
		require.NotContains(t, stderr, `"LIKEWISE_`+name+`"`)
	}
}

func TestBrokenPipePrintsNoError(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"--help", "sql --regions eu", "sql --regions eu --json", "migrate --print --db cockroach --regions eu"} {
		in, out, err := os.Pipe()
		require.NoError(t, err)
		require.NoError(t, in.Close())
		var stderr bytes.Buffer
		require.Equal(t, cli.StatusBrokenPipe, run(t.Context(), strings.Fields(line), cli.Streams{Out: out, Err: &stderr}), line)
		require.Empty(t, stderr.String(), line)
		require.NoError(t, out.Close())
	}
}

func TestNodeFlagsSelectTheNodeAndItsPort(t *testing.T) {
	noDemo(t)
	requireURLs := func(flags cli.NodeFlags, public, ops string) {
		t.Helper()
		for port, want := range map[cli.Port]string{cli.PublicPort: public, cli.OpsPort: ops} {
			node, err := flags.Connect(port, "")
			require.NoError(t, err)
			require.Equal(t, want, node.URL)
		}
	}
	requireURLs(cli.NodeFlags{}, "http://127.0.0.1:8080", "http://127.0.0.1:8180")

	demo := cli.Deployment{PID: os.Getpid(), Regions: []cli.RegionAddrs{
		{Name: "eu", Addrs: []string{"eu:1"}, OpsAddrs: []string{"eu:2"}},
		{Name: "us", Addrs: []string{"us:1"}, OpsAddrs: []string{"us:2"}},
	}}
	remove, err := demo.Publish()
	require.NoError(t, err)
	requireURLs(cli.NodeFlags{}, "http://eu:1", "http://eu:2")
	requireURLs(cli.NodeFlags{Region: "us"}, "http://us:1", "http://us:2")
	requireURLs(cli.NodeFlags{Addr: "https://node:8080"}, "https://node:8080", "https://node:8180")
	requireURLs(cli.NodeFlags{Addr: "node:18080"}, "http://node:18080", "http://node:18080")
	_, err = cli.Deployment{PID: os.Getppid()}.Publish()
	require.ErrorIs(t, err, cli.ErrOtherDemo)
	require.NoError(t, remove())

	demo.PID = 1 << 30 // no such process: the demo was killed
	_, err = demo.Publish()
	require.NoError(t, err)
	requireURLs(cli.NodeFlags{}, "http://127.0.0.1:8080", "http://127.0.0.1:8180")
}
