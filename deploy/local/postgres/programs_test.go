//go:build environments

package postgres

import (
	"archive/zip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakePrograms returns a folder of scripts that stand in for PostgreSQL's server programs. Each script prints a
// version, and appends the ID of the user that runs it to the file "runs" beside the folder.
//
// A test that calls fakePrograms must not call t.Parallel. A child process of another test could inherit a script's
// file descriptor while the script is being written. Running the script would then fail with "text file busy".
func fakePrograms(t *testing.T, version string) (dir string) {
	t.Helper()
	dir = filepath.Join(publicTempDir(t), "bin")
	require.NoError(t, os.Mkdir(dir, 0o755))
	script := fmt.Sprintf("#!/bin/sh\nid -u >>%s/../runs\necho 'postgres (PostgreSQL) %s'\n", dir, version)
	for _, name := range []string{"initdb", "postgres", "pg_ctl"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755))
	}
	return dir
}

func TestFindProgramsPicksNewestOrRequestedVersion(t *testing.T) {
	v9, v14, v99 := fakePrograms(t, "9.6.24"), fakePrograms(t, "14.18 (Debian)"), fakePrograms(t, "99beta1")
	for name, tc := range map[string]struct {
		major int
		want  programs
	}{
		"prefers the newest version":         {0, programs{v99, 99}},
		"matches the data folder's version":  {14, programs{v14, 14}},
		"rejects an unsupported old version": {9, programs{}},
	} {
		got, _ := findPrograms(t.Context(), account{}, []string{t.TempDir(), v9, v14, v99}, tc.major)
		require.Equal(t, tc.want, got, name)
	}
}

func TestDownloadRunsNothingAsRoot(t *testing.T) {
	source := filepath.Dir(fakePrograms(t, "15.1"))
	archive, err := exec.Command("tar", "-cJf", "-", "-C", source, "bin").Output()
	require.NoError(t, err, "tar needs xz")
	repository := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/maven/") || !strings.HasSuffix(r.URL.Path, ".jar") {
			http.NotFound(w, r)
			return
		}
		jar := zip.NewWriter(w)
		file, _ := jar.Create("postgres.txz")
		_, _ = file.Write(archive)
		assert.NoError(t, jar.Close())
	}))
	defer repository.Close()
	cache, progress := publicTempDir(t), ""

	_, err = download(t.Context(), repository.URL+"/empty", cache, func(string) {})
	require.ErrorContains(t, err, "no version found")

	dir, err := download(t.Context(), repository.URL+"/maven", cache, func(line string) { progress = line })
	require.NoError(t, err)
	require.Contains(t, progress, repository.URL)
	require.NoFileExists(t, filepath.Join(source, "runs"), "the library ran a downloaded program")

	owner, err := defaultAccount()
	require.NoError(t, err)
	_, err = inspect(t.Context(), owner, dir)
	require.NoError(t, err)
	uid, err := os.ReadFile(filepath.Join(source, "runs"))
	require.NoError(t, err)
	require.NotEqual(t, "0\n", string(uid))
}
