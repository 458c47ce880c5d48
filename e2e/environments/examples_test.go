//go:build environments

package environments

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
)

// R61: the React example must compile with the types of the packed client, and pass the tests in example/react.mjs.
// The test is not parallel, because another test also packs the client, and packing writes files in deploy/web.
func TestExamplesInChromium(t *testing.T) {
	app := installReactExample(t)
	run(t, filepath.Join(app, "../node_modules/.bin/tsc"), "--project", app)

	appAddr := sharedAddr(t)
	siteAddr := sharedAddr(t)
	n := startNode(t, cluster.Config{Args: []string{"--cors-origins", "http://" + appAddr + ",http://" + siteAddr}})
	startExampleSite(t, siteAddr, n.Addr())
	t.Log(run(t, "node", "--test-reporter=spec", "react.mjs", lookPath(t, "chromium"), app, appAddr, siteAddr, n.Addr()))
}

// installReactExample copies the React example to a temporary folder, and returns that folder.
// It needs no registry: the client comes from its tarball, and the other packages from example/node_modules.
func installReactExample(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	app := filepath.Join(dir, "react")
	client := filepath.Join(app, "node_modules/likewise-client")
	require.NoError(t, os.CopyFS(filepath.Join(app, "hydration"), os.DirFS("example/testdata/hydration")))
	require.NoError(t, os.MkdirAll(client, 0o750))
	run(t, "cp", siteDir+"/mint.mjs", dir)
	for _, name := range []string{"src", "index.html", "package.json", "tsconfig.json", "vite.config.js"} {
		run(t, "cp", "-R", siteDir+"/react/"+name, app)
	}

	modules, err := filepath.Abs("example/node_modules")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	tarball := run(t, "npm", "pack", webDir, "--silent", "--ignore-scripts=false", "--pack-destination", dir)
	run(t, "tar", "-xzf", filepath.Join(dir, tarball), "-C", client, "--strip-components=1")
	return app
}
