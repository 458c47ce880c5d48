package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// account is the operating system account that runs PostgreSQL's programs and owns their files.
// The zero value is the caller's own account, which is used unless the caller is root.
type account struct {
	name       string
	credential *syscall.Credential
}

// defaultAccount returns the operating system account that will own a new data folder and run PostgreSQL. That is the
// caller's account or, if the caller is root, the account "postgres" or "nobody".
func defaultAccount() (account, error) {
	if os.Geteuid() != 0 {
		return account{}, nil
	}

	for _, name := range []string{"postgres", "nobody"} {
		if u, err := user.Lookup(name); err == nil {
			return newAccount(u)
		}
	}
	return account{}, errors.New(`PostgreSQL refuses to run as root, and there is no account "postgres" or "nobody": ` +
		"add one, or run as another user")
}

// accountOf returns the operating system account that runs PostgreSQL on an existing data folder. That is the caller's
// account or, if the caller is root, the folder's owner.
func accountOf(folder fs.FileInfo) (account, error) {
	uid, _ := ownerOf(folder)
	if os.Geteuid() != 0 || uid == 0 {
		return defaultAccount()
	}

	u, err := user.LookupId(strconv.FormatUint(uint64(uid), 10))
	if err != nil {
		return account{}, fmt.Errorf("looking up the owner of the data folder: %w", err)
	}
	return newAccount(u)
}

func newAccount(u *user.User) (account, error) {
	uid, uidErr := strconv.ParseUint(u.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(u.Gid, 10, 32)
	if err := errors.Join(uidErr, gidErr); err != nil {
		return account{}, fmt.Errorf("reading the IDs of account %q: %w", u.Username, err)
	}
	return account{name: u.Username, credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}, nil
}

// own makes the account the owner of the file at path. The parameter chown is [os.Chown] or [os.Root.Chown].
func (a account) own(chown func(path string, uid, gid int) error, path string) error {
	if a.credential == nil {
		return nil
	}
	return chown(path, int(a.credential.Uid), int(a.credential.Gid))
}

// mkdir creates a folder that only the account can use.
func (a account) mkdir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	return a.own(os.Chown, path)
}

// writeFile creates a file that only the account can read.
func (a account) writeFile(path, content string) error {
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		return err
	}
	return a.own(os.Chown, path)
}

// checkAccess checks that the account can enter every folder above path.
func (a account) checkAccess(path string) error {
	if a.credential == nil || path == filepath.Dir(path) {
		return nil
	}

	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}

	searchBit := fs.FileMode(0o001)
	if uid, gid := ownerOf(info); uid == a.credential.Uid {
		searchBit = 0o100
	} else if gid == a.credential.Gid {
		searchBit = 0o010
	}
	if info.Mode()&searchBit == 0 {
		return fmt.Errorf("the server runs as %q, which cannot enter %s: choose another folder, or run chmod o+x %s", a.name, dir, dir)
	}

	return a.checkAccess(dir)
}

func ownerOf(info fs.FileInfo) (uid, gid uint32) {
	stat := info.Sys().(*syscall.Stat_t) //nolint:forcetypeassert // Sys has this type on every Unix
	return stat.Uid, stat.Gid
}
