//go:build release

package release

import (
	"debug/buildinfo"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// bash runs a script that must succeed, in the root of the repository, and returns its standard output.
func bash(t *testing.T, script string, env ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stderr = "../..", append(os.Environ(), env...), &stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", script, stdout, &stderr)
	return strings.TrimSpace(string(stdout))
}

func releasedVersion(t *testing.T) string {
	t.Helper()
	var metadata struct{ Version string }
	require.NoError(t, json.Unmarshal([]byte(bash(t, "cat bin/release/metadata.json")), &metadata))
	return metadata.Version
}

// unpack extracts the archive for a platform, and returns its folder.
func unpack(t *testing.T, system, arch string) string {
	t.Helper()
	dir := t.TempDir()
	bash(t, "tar -xf bin/release/likewise_*_"+system+"_"+arch+`.tar.gz -C "$DIR"`, "DIR="+dir)
	return dir
}

// R48
func TestArchivesHaveTheirPlatformVersionAndChecksum(t *testing.T) {
	t.Parallel()
	for _, system := range []string{"linux", "darwin"} {
		for _, arch := range []string{"amd64", "arm64"} {
			info, err := buildinfo.ReadFile(filepath.Join(unpack(t, system, arch), "likewise"))
			require.NoError(t, err)
			require.Subset(t, info.Settings, []debug.BuildSetting{{Key: "GOOS", Value: system}, {Key: "GOARCH", Value: arch}})
		}
	}
	require.Contains(t, bash(t, `"$DIR/likewise" version`, "DIR="+unpack(t, "linux", runtime.GOARCH)), " v"+releasedVersion(t)+" ")
	checked := bash(t, `cp bin/release/*.{tar.gz,deb,txt} bin/prepared/*.tgz "$DIR"; cd "$DIR"; sha256sum --check checksums.txt`, "DIR="+t.TempDir())
	require.Equal(t, 7, strings.Count(checked, ": OK"), "four archives, two deb packages and the npm package:\n%s", checked)
}

// R30: testdata/readme has the assertions, because they run in a private network with an ACME server.
func TestReadmeCommandServesLikeOverHTTPS(t *testing.T) {
	t.Parallel()
	require.Contains(t, bash(t, "deploy/release/testdata/readme "+testcluster.Binary(t)), "all checks passed")
}

// The test types two abbreviations into each shell's terminal. The command succeeds only if Tab completes both.
func TestCompletionsWorkInShells(t *testing.T) {
	t.Parallel()
	dir := unpack(t, "linux", runtime.GOARCH)
	for _, shell := range []struct{ command, setup string }{
		{"bash --norc", "source completions/likewise.bash"},
		{"zsh -f", "cp completions/likewise.zsh _likewise; fpath+=$PWD; autoload compinit; compinit -Du"},
		{"zsh -f", `autoload compinit; compinit -Di; eval "$(likewise completion zsh)"`},
		{"fish --no-config", "source completions/likewise.fish"},
	} {
		screen := bash(t, `cd "$HOME"; printf '%s\nlikewise vers\t--js\t\nexit\n' "$SETUP" | PATH=$HOME:$PATH script -qc "$COMMAND" /dev/null`,
			"HOME="+dir, "TERM=dumb", "COMMAND="+shell.command, "SETUP="+shell.setup)
		require.Contains(t, screen, `"revision"`, shell)
	}
}

// R48
func TestNPMPackageInstallsWithReleasedVersion(t *testing.T) {
	t.Parallel()
	output := bash(t, `cp bin/prepared/*.tgz "$DIR"; cd "$DIR"; echo {} > package.json
		npm install --silent --offline --no-audit ./*.tgz
		ls node_modules/likewise-client/{LICENSE,README.md,likewise.d.ts} > /dev/null
		node -p 'const p = require("./node_modules/likewise-client/package.json"); [p.version, p.private ?? false].join(" ")'
		node --input-type=module -e 'import { Client } from "likewise-client"; console.log(typeof Client)'`, "DIR="+t.TempDir())
	require.Equal(t, releasedVersion(t)+" false\nfunction", output)
}

func TestRenamingTheModuleAsDocumentedKeepsAllModulesWorking(t *testing.T) {
	t.Parallel()
	block := regexp.MustCompile("(?s)```sh\n(export MODULE=.*?)```").FindStringSubmatch(bash(t, "cat CONTRIBUTING.md"))
	require.NotNil(t, block)
	output := bash(t, `git -c safe.directory='*' ls-files -z | tar -c --null -T - | tar -x --no-same-owner -C "$DIR"
		cd "$DIR"; git init -q; git add -A
		`+block[1]+`
		for module in $(git ls-files '*go.mod'); do grep -q "^module $MODULE" $module; done
		for module in . e2e/compare proto/tools; do go -C $module list -deps -test -tags environments,faults,soak,release ./... > /dev/null; done
		if git grep -E '(pkg: |allow: \[|module-path: |-X )likewise\b' -- ':!deploy/release'; then exit 1; fi
		go run -ldflags "-X $MODULE/cmd/likewise/internal/cli.version=renamed" ./cmd/likewise version`, "DIR="+t.TempDir())
	require.Contains(t, output, "likewise renamed ")
}
