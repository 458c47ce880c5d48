package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// commands returns the one block of the README that contains a text, as an
// operator would paste it.
func commands(t *testing.T, containing string) string {
	t.Helper()
	text, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	var found []string
	for _, match := range regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$").FindAllStringSubmatch(string(text), -1) {
		if strings.Contains(match[1], containing) {
			found = append(found, match[1])
		}
	}
	require.Len(t, found, 1, containing)
	return found[0]
}

// fakeKubectl notes its arguments, and shows what the files that it is given are
// and hold. It knows nothing of Kubernetes.
const fakeKubectl = `#!/bin/bash
printf '%s\n' "$*" >>"$NOTES/calls"
want=
for arg; do
  case $arg in
  --from-file=key=*) want=${arg#--from-file=key=} ;;
  --key) next=1; continue ;;
  *) [[ ${next-} ]] && want=$arg ;;
  esac
  next=
done
[[ $want ]] && { stat -c '%a' "$want"; dirname "$want"; cat "$want"; echo; } >>"$NOTES/secrets"
case "$*" in *'--filename -') cat >>"$NOTES/applied" ;; esac
exit 0
`

// paste runs commands at the top of the repository, with the fake kubectl, and
// returns the folder with what that noted.
func paste(t *testing.T, script string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte(fakeKubectl), 0o700))
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir = "../.."
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "NOTES=" + dir, "HOME=" + dir, "TMPDIR=" + dir}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	return dir
}

func lines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// A key on a command line, in the checkout or readable by others is one that leaks.
func TestTheCommandsForKeysLeaveNoneBehind(t *testing.T) {
	t.Parallel()
	dir := paste(t, commands(t, "kubectl create secret"))
	shown := lines(t, filepath.Join(dir, "secrets"))
	key := regexp.MustCompile(`^[A-Za-z0-9+/]{43}=$`)
	var gossip int
	for i, line := range shown {
		if key.MatchString(line) {
			gossip++
			require.Equal(t, "600", shown[i-2], "for its owner alone")
			require.NoDirExists(t, shown[i-1], "removed at the end")
			require.True(t, strings.HasPrefix(shown[i-1], dir), "outside of the checkout")
		}
	}
	require.Equal(t, 3, gossip, "one of 32 bytes for each region")
	require.Equal(t, "600", shown[0])
	calls := strings.Join(lines(t, filepath.Join(dir, "calls")), "\n")
	require.NotContains(t, calls, "--from-literal")
	for _, region := range regions(t) {
		require.Contains(t, calls, "--context "+region+" apply --kustomize deploy/k8s/issuer")
		require.Contains(t, calls, "likewise-gossip --namespace likewise-"+region+" ")
	}
	require.Equal(t, 3, strings.Count(calls, "secret tls likewise-ca --namespace cert-manager "))
}

func TestTheRulesCanBeWrappedForTheOperator(t *testing.T) {
	t.Parallel()
	dir := paste(t, commands(t, "PrometheusRule"))
	text, err := os.ReadFile(filepath.Join(dir, "applied"))
	require.NoError(t, err)
	var rule struct {
		Kind string
		Spec struct{ Groups []struct{ Rules []any } }
	}
	require.NoError(t, yaml.Unmarshal(text, &rule))
	require.Equal(t, "PrometheusRule", rule.Kind)
	require.Len(t, rule.Spec.Groups, 2)
	require.NotEmpty(t, rule.Spec.Groups[0].Rules)
}

// Every target that the README names is there, and every target is named.
func TestTheREADMENamesTheTargets(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(`--kustomize (deploy/k8s/[a-z/]+)`).FindAllStringSubmatch(string(text), -1) {
		require.DirExists(t, filepath.Join("../..", match[1]))
	}
	for _, target := range []string{"issuer", "prepare", "monitoring", "regions/$region"} {
		require.Contains(t, string(text), "--kustomize deploy/k8s/"+target)
	}
}
