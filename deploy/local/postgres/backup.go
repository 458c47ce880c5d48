package postgres

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/process"
)

const controlFile = "global/pg_control"

// baseBackup copies the running server's data to target, for a new standby. It does the job of pg_basebackup, which the
// PostgreSQL download does not include. It copies no WAL, because the standby streams the WAL that it needs.
func (s *Server) baseBackup(ctx context.Context, target dataDir) error {
	if err := target.create(); err != nil {
		return err
	}

	// In the SQL below, "true" makes PostgreSQL begin the backup with an immediate checkpoint. In the second statement,
	// "false" makes PostgreSQL finish the backup without waiting for WAL archiving.
	start := "SELECT pg_backup_start('likewise', true)"
	stop := "SELECT labelfile FROM pg_backup_stop(false)"
	if s.programs.major < 15 {
		start = "SELECT pg_start_backup('likewise', true, false)"
		stop = "SELECT labelfile FROM pg_stop_backup(false, false)"
	}

	// The statements that start and stop the backup must run in the same session, because PostgreSQL aborts a backup
	// when the session that started it ends.
	return withConn(ctx, s.localURL.String(), func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, start); err != nil {
			return wrap(err, "starting the base backup")
		}

		if err := copyDataDir(ctx, s.data, target); err != nil {
			return wrap(err, "copying the data folder")
		}

		var label string
		if err := conn.QueryRow(ctx, stop).Scan(&label); err != nil {
			return wrap(err, "finishing the base backup")
		}
		return target.appendFile("backup_label", label)
	})
}

// copier copies files between two data folders. It uses [os.Root], so that a symbolic link in a data folder cannot
// trick a caller that runs as root into reading or writing files elsewhere.
type copier struct {
	from, to *os.Root
	owner    account
}

// copyDataDir copies the files that a standby needs. The running server may change or delete files during the copy.
// That is harmless, because the standby's WAL replay repairs the differences.
func copyDataDir(ctx context.Context, source, target dataDir) (err error) {
	c := copier{owner: target.owner}
	if c.from, err = os.OpenRoot(source.path); err != nil {
		return err
	}
	defer c.from.Close()

	if c.to, err = os.OpenRoot(target.path); err != nil {
		return err
	}
	defer c.to.Close()

	err = fs.WalkDir(c.from.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case entry.IsDir() && name != ".":
			err = c.copyDir(name)
		case entry.Type().IsRegular():
			err = c.copyFile(name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}

	return c.copyControlFile(ctx) // last, as pg_basebackup does
}

// copyDir creates a folder in the copy. It returns [fs.SkipDir] if a standby does not need the folder's content.
func (c copier) copyDir(name string) error {
	if strings.HasPrefix(path.Base(name), "pgsql_tmp") {
		return fs.SkipDir
	}

	if err := errors.Join(c.to.Mkdir(name, 0o700), c.owner.own(c.to.Chown, name)); err != nil {
		return err
	}

	switch name {
	case "pg_wal", "pg_replslot", "pg_dynshmem", "pg_notify", "pg_serial", "pg_snapshots", "pg_stat_tmp", "pg_subtrans":
		return fs.SkipDir
	default:
		return nil
	}
}

// copyFile copies one file to the standby's data folder. It skips the files that belong to the primary alone, such as
// the PID file, the log and the password file.
func (c copier) copyFile(name string) error {
	switch name {
	case "postmaster.pid", "postmaster.opts", passwordFile, logFile, controlFile:
		return nil
	}
	if strings.HasPrefix(path.Base(name), "pg_internal.init") {
		return nil
	}

	in, err := c.from.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()

	return c.write(name, in)
}

// copyControlFile copies pg_control. The server overwrites that file in place,
// so a read may see a partial write. The function therefore reads until two consecutive reads are equal.
func (c copier) copyControlFile(ctx context.Context) error {
	var content []byte
	err := process.Poll(ctx, func() (stable bool, err error) {
		previous := content
		content, err = c.from.ReadFile(controlFile)
		return bytes.Equal(content, previous), err
	})
	if err != nil {
		return err
	}

	return c.write(controlFile, bytes.NewReader(content))
}

func (c copier) write(name string, content io.Reader) error {
	out, err := c.to.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	_, err = io.Copy(out, content)
	return errors.Join(err, out.Close(), c.owner.own(c.to.Chown, name))
}
