//go:build environments

package check

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// R48: a real API server takes the guide's commands, and checks each folder strictly. No pod runs.
func TestKubernetesAPIServerAcceptsGuideAndOverlays(t *testing.T) {
	if testing.Short() {
		t.Skip("needs kube-apiserver, and is slow")
	}
	startAPIServer(t)
	for module, file := range map[string]string{
		"github.com/cert-manager/cert-manager@v1.21.3":               "deploy/crds",
		"github.com/prometheus-operator/prometheus-operator@v0.85.0": "example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml",
	} {
		dir := decode[struct{ Dir string }](t, run(t, nil, "go", "-C", t.TempDir(), "mod", "download", "-json", module))[0].Dir
		run(t, nil, "kubectl", "create", "--filename", filepath.Join(dir, file))
	}
	run(t, nil, "kubectl", "wait", "--for=condition=established", "--timeout=5m", "--all", "crd")

	blocks := regexp.MustCompile("(?s)```sh\n(kubectl create namespace.*?|\\(\n.*?)```").FindAllSubmatch(readFile(t, "../docs/containers.md"), -1)
	require.Len(t, blocks, 2)
	// The namespaces warn about a pod template that violates the Pod Security Standard "restricted".
	dryRun := []string{"apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--filename=-"}
	for i, folders := range [][]string{
		{"postgres", "relay", "monitoring"},
		{"regions/eu", "regions/us", "regions/ap", "prepare", "monitoring/cockroachdb"},
	} {
		run(t, blocks[i][1], "env", "--chdir=../..", "bash", "-e")
		// Both installations use the same names. Also, kubectl would not send an unchanged pod template again.
		run(t, nil, "kubectl", "delete", "--all-namespaces", "--all", "secret,job,statefulset")
		for _, folder := range folders {
			run(t, kustomize(t, folder), "kubectl", dryRun...)
		}
	}
	overlay := kustomize(t, "postgres")
	for _, mistake := range []struct{ right, wrong, message string }{
		{"minReadySeconds:", "minReadySecs:", "unknown field"},
		{"renewBefore:", "renewAfter:", "unknown field"},
		{"runAsNonRoot: true", "runAsNonRoot: false", "violate PodSecurity"},
	} {
		cmd := exec.CommandContext(t.Context(), "kubectl", dryRun...)
		cmd.Stdin = bytes.NewReader(bytes.ReplaceAll(overlay, []byte(mistake.right), []byte(mistake.wrong)))
		output, err := cmd.CombinedOutput()
		require.Error(t, err, mistake.wrong)
		require.Contains(t, string(output), mistake.message)
	}
}

// startAPIServer starts etcd and kube-apiserver. It points kubectl's contexts eu, us and ap at that server.
func startAPIServer(t *testing.T) {
	t.Helper()
	dir, etcd, addr := t.TempDir(), "http://"+testcluster.FreeAddr(t), testcluster.FreeAddr(t)
	key, tokens, config := filepath.Join(dir, "key"), filepath.Join(dir, "tokens"), filepath.Join(dir, "config")
	host, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	run(t, nil, "openssl", "genrsa", "-out", key, "2048")
	require.NoError(t, os.WriteFile(tokens, []byte("secret,admin,1,system:masters\n"), 0o600))
	require.NoError(t, os.WriteFile(config, []byte(`
clusters: [{name: test, cluster: {server: "https://`+addr+`", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: secret}}]
contexts: [{name: eu, context: &c {cluster: test, user: admin}}, {name: us, context: *c}, {name: ap, context: *c}]
current-context: eu`), 0o600))
	t.Setenv("KUBECONFIG", config)
	t.Setenv("KUBECACHEDIR", dir)

	requireEtcd := start(t, "etcd", "--data-dir", filepath.Join(dir, "etcd"), "--listen-peer-urls", "http://"+testcluster.FreeAddr(t),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd)
	requireServer := start(t, "kube-apiserver", "--etcd-servers", etcd, "--cert-dir", dir, "--token-auth-file", tokens,
		"--bind-address", host, "--secure-port", port, "--advertise-address", host, "--endpoint-reconciler-type", "none",
		"--service-account-issuer", "test", "--service-account-key-file", key, "--service-account-signing-key-file", key)
	wait.Until(t, "the API server is ready", func() bool {
		requireEtcd()
		requireServer()
		return exec.CommandContext(t.Context(), "kubectl", "get", "--raw", "/readyz").Run() == nil
	})
}

// start runs a program until the test ends. The returned function fails the test if the program has exited.
func start(t *testing.T, program string, args ...string) (requireRunning func()) {
	t.Helper()
	path, err := exec.LookPath(program)
	require.NoError(t, err, "run this test through make test-environments")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	p, err := process.Start(process.Spec{Path: path, Args: args, Env: []string{}, Output: log})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return func() { require.True(t, p.Running(), process.Tail(log.Name())) }
}
