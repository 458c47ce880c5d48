package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"likewise/deploy/local/process"
)

// superuser has the name of Likewise's default schema, so this user's SQL finds the tables without naming the schema.
const superuser = "likewise"

// The files that this package adds to a data folder.
const (
	passwordFile = "likewise.password"
	logFile      = "likewise.log"
)

// dataDir is a server's data folder.
type dataDir struct {
	path     string // absolute
	owner    account
	major    int // the version that initialized the folder; 0 if the folder was missing or empty
	password string
}

// openDataDir inspects a data folder. The folder must be missing, be empty, or hold the data
// of an earlier run, so that this package never overwrites other files.
func openDataDir(path string) (d dataDir, err error) {
	d.path = path
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d, fmt.Errorf("reading the data folder: %w", err)
	}
	if len(entries) == 0 {
		d.owner, err = defaultAccount()
		return d, err
	}

	version, err := os.ReadFile(filepath.Join(path, "PG_VERSION"))
	if err == nil {
		d.major, err = strconv.Atoi(strings.TrimSpace(string(version)))
	}
	if err != nil {
		return d, fmt.Errorf("the data folder %s holds something other than a PostgreSQL cluster: name an empty one", path)
	}

	password, err := os.ReadFile(filepath.Join(path, passwordFile))
	if err != nil {
		return d, fmt.Errorf("the PostgreSQL cluster in %s is incomplete or was not made by likewise: "+
			"name another folder, or give the URL of its server", path)
	}
	d.password = strings.TrimSpace(string(password))

	info, err := os.Stat(path)
	if err == nil {
		d.owner, err = accountOf(info)
	}
	return d, err
}

// initialize runs initdb with a new password and the given extra flags. It keeps temporary files in temp.
func (d *dataDir) initialize(ctx context.Context, p programs, temp string, flags ...string) error {
	if err := d.create(); err != nil {
		return err
	}

	d.password = rand.Text()
	pwfile := filepath.Join(temp, "password")
	defer os.Remove(pwfile)
	if err := d.owner.writeFile(pwfile, d.password); err != nil {
		return err
	}

	flags = append(flags, "--pgdata="+d.path, "--username="+superuser, "--pwfile="+pwfile,
		"--auth=scram-sha-256", "--encoding=UTF8", "--locale=C")
	initdb := process.Spec{Path: p.path("initdb"), Args: flags, Env: environment(), User: d.owner.credential}
	if err := process.Run(ctx, initdb, filepath.Join(temp, "initdb.log")); err != nil {
		return fmt.Errorf("running initdb in %s: %w", d.path, err)
	}

	// Write the password file last. [openDataDir] takes that file as proof that the folder was fully initialized.
	return d.appendFile(passwordFile, d.password+"\n")
}

// create creates the empty data folder, owned by the account that runs PostgreSQL.
func (d *dataDir) create() error {
	if err := os.MkdirAll(d.path, 0o755); err != nil { //nolint:gosec // the owner must be able to enter new parent folders
		return fmt.Errorf("creating the data folder: %w", err)
	}
	if err := d.owner.checkAccess(d.path); err != nil {
		return err
	}

	if err := os.Chmod(d.path, 0o700); err != nil { //nolint:gosec // a folder needs its search bit
		return err
	}
	return d.owner.own(os.Chown, d.path)
}

func (d *dataDir) appendFile(name, content string) error {
	f, err := d.openAppend(name)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// openAppend opens or creates a file in the folder. It follows no symbolic link out of the folder,
// because the folder's owner could use such a link to make root write to any file.
func (d *dataDir) openAppend(name string) (*os.File, error) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	f, err := root.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}

	if err := d.owner.own(root.Chown, name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
