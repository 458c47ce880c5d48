package postgres

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// initializeFromCache fills the data folder with a copy of an earlier result of initdb. If the cache has no
// result for these programs, initializeFromCache runs initdb, and stores the result for the next call.
func (d *dataDir) initializeFromCache(ctx context.Context, p programs, temp string) error {
	program, err := os.Stat(p.path("postgres"))
	if err != nil {
		return err
	}

	key := sha256.Sum256(fmt.Append(nil, p.dir, program.Size(), program.ModTime().UnixNano()))
	cached := filepath.Join(cacheDir(), fmt.Sprintf("initdb-%d-%x", p.major, key[:6]))
	if password, err := os.ReadFile(filepath.Join(cached, passwordFile)); err == nil {
		d.password = strings.TrimSpace(string(password))
		return wrap(d.copyFrom(cached), "copying the cached folder %s, which is safe to delete", cached)
	}

	if err := d.initialize(ctx, p, temp, "--no-sync"); err != nil {
		return err
	}
	_ = d.saveAs(cached) // the cache may be read-only, or another process may have filled it first
	return nil
}

// copyFrom creates the data folder as a copy of the folder source.
func (d *dataDir) copyFrom(source string) error {
	if err := os.Mkdir(d.path, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(d.path, os.DirFS(source)); err != nil {
		return err
	}

	return filepath.WalkDir(d.path, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, d.owner.own(os.Lchown, path))
	})
}

// saveAs copies the data folder to target, which only the caller's account can read. The copy gets its
// name when it is complete, so other processes never see a part of it.
func (d *dataDir) saveAs(target string) error {
	//nolint:gosec // the server's account must reach downloaded programs there
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}

	staging, err := os.MkdirTemp(filepath.Dir(target), "staging-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)

	if err := os.CopyFS(staging, os.DirFS(d.path)); err != nil {
		return err
	}
	return os.Rename(staging, target)
}
