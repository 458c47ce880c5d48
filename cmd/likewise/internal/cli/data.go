package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"likewise/deploy/local/postgres"
	"likewise/storage/erasure"
)

// DataDir is the absolute path of a node's state folder, or "" without --data.
type DataDir string

// The files of a DataDir. Only the folder's owner can read them.
const (
	secretFile   = "jwt-secret"
	receiptsFile = "erasures.jsonl"
	nodeFile     = "node.json" // the last node's Deployment, and the folder's lock
)

// DataFlag lets a command find a node by its folder. [Run] completes the command's other flags from that folder.
type DataFlag struct {
	Data DataDir `env:"LIKEWISE_DATA" placeholder:"DIR" help:"Use the node, the database and the secret of \"serve --data DIR\"."`
}

// UnmarshalText makes the path absolute. kong calls it.
func (d *DataDir) UnmarshalText(text []byte) error {
	if len(text) > 0 {
		*d = DataDir(kong.ExpandPath(string(text)))
	}
	return nil
}

// Path returns the path of an entry of the folder.
func (d DataDir) Path(name string) string { return filepath.Join(string(d), name) }

var errDataInUse = errors.New("another node or command is using this folder: stop that process, or name another folder")

// Lock creates the folder if it is missing, and reserves it until the caller closes the returned file or exits.
func (d DataDir) Lock() (*os.File, error) {
	if err := os.MkdirAll(string(d), 0o711); err != nil { //nolint:gosec // PostgreSQL's account must reach its subfolders
		return nil, fmt.Errorf("%w: name a folder that this user can write", err)
	}
	if err := d.check(); err != nil {
		return nil, err
	}
	if err := d.appendTo(receiptsFile, ""); err != nil {
		return nil, err
	}

	lock, err := os.OpenFile(d.Path(nodeFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		lock.Close()
		return nil, errDataInUse
	}
	return lock, nil
}

// check refuses a folder in which another user could replace the secret or the socket. It refuses foreign files only
// before the first start, so that a stray file cannot prevent a restart.
func (d DataDir) check() error {
	var stat syscall.Stat_t
	if syscall.Stat(string(d), &stat) != nil || int(stat.Uid) != os.Geteuid() || stat.Mode&0o022 != 0 {
		return fmt.Errorf("another user can change %s: run the command as the folder's owner, or use chown and chmod go-w", d)
	}
	if _, err := os.Stat(d.Path(nodeFile)); err == nil {
		return nil
	}

	own := []string{secretFile, receiptsFile, postgres.ClusterFolder, "socket", "pg_hba.conf", "certificates", "backups", "lost+found"}
	entries, err := os.ReadDir(string(d))
	for _, entry := range entries {
		if !slices.Contains(own, entry.Name()) {
			return fmt.Errorf("%s is not a file of Likewise: move it away, or name an empty folder", d.Path(entry.Name()))
		}
	}
	return err
}

// CheckOwnDatabase returns an error if the folder's last node kept its data in another database than the folder now has.
// A node would otherwise serve an empty or outdated database, whose backups would replace the good backups.
func (d DataDir) CheckOwnDatabase() error {
	last, _ := d.lastDeployment() // empty before the first start
	_, err := os.Stat(d.Path(postgres.ClusterFolder))

	switch {
	case last.DatabaseURL != "":
		return fmt.Errorf("the last node used --database-url: set it again, or delete %s to start without that data", d.Path(nodeFile))
	case last.PID != 0 && err != nil:
		return fmt.Errorf("the database is missing (%w): put it back, or delete %s to start without that data", err, d.Path(nodeFile))
	default:
		return nil
	}
}

// secret returns the token secret, or "" if the folder has none.
func (d DataDir) secret() (string, error) {
	raw, err := ReadFile(d.Path(secretFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimRight(string(raw), "\r\n"), err
}

// EnsureSecret returns the token secret, and creates it if the folder has none. The caller holds the lock.
func (d DataDir) EnsureSecret() (string, error) {
	secret, err := d.secret()
	if secret != "" || err != nil {
		return secret, err
	}

	secret = rand.Text() + rand.Text()
	return secret, d.appendTo(secretFile, secret)
}

// KeepReceipt appends an erasure's receipt to the folder's file. Without --data, it does nothing.
func (d DataDir) KeepReceipt(receipt erasure.Receipt) error {
	if d == "" {
		return nil
	}
	return d.appendTo(receiptsFile, fmt.Sprintf("{\"receipt\":%q}\n", receipt))
}

// IsEmptyReceiptsFile reports whether path is the folder's file of receipts, and no user was erased.
func (d DataDir) IsEmptyReceiptsFile(path string) bool {
	file, err := os.Stat(path)
	return err == nil && file.Size() == 0 && kong.ExpandPath(path) == d.Path(receiptsFile)
}

// appendTo appends text to a file, and returns when the text and all entries of the folder are on disk.
func (d DataDir) appendTo(name, text string) error {
	folder, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer folder.Close()

	file, err := os.OpenFile(d.Path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}

	_, err = file.WriteString(text)
	return errors.Join(err, file.Sync(), file.Close(), folder.Sync())
}

// runWithData runs the selected command. If the command has a [DataFlag], the folder supplies a missing --jwt-secret
// and a missing --database-url.
func runWithData(ctx context.Context, parsed *kong.Context) error {
	var dir DataDir
	missing := map[string]*kong.Flag{}
	for _, flag := range parsed.Flags() {
		if value, ok := reflect.TypeAssert[DataDir](flag.Target); ok {
			dir = value
		} else if flag.Target.IsZero() {
			missing[flag.Name] = flag
		}
	}
	if dir == "" || parsed.Command() == "serve" {
		return parsed.Run()
	}

	last, err := dir.lastDeployment()
	if err != nil {
		return FlagErrorf("data", `%w: name the folder of an earlier "likewise serve --data", and run the command as its owner`, err)
	}

	if flag := missing["jwt-secret"]; flag != nil {
		secret, err := dir.secret()
		if err != nil {
			return WrapFlag("data", err)
		}
		flag.Target.SetString(secret)
	}

	switch flag := missing["database-url"]; {
	case flag == nil:
	case last.DatabaseURL != "":
		flag.Target.SetString(last.DatabaseURL)
	default:
		flag.Target.SetString(postgres.PrivateURL(string(dir)))
		return dir.runWithDatabase(ctx, parsed)
	}
	return parsed.Run()
}

// runWithDatabase runs the selected command. If the node is stopped, the folder's PostgreSQL runs until the command ends.
func (d DataDir) runWithDatabase(ctx context.Context, parsed *kong.Context) error {
	lock, err := d.Lock()
	if errors.Is(err, errDataInUse) {
		return parsed.Run()
	}
	if err != nil {
		return WrapFlag("data", err)
	}
	defer lock.Close()

	if err := d.CheckOwnDatabase(); err != nil {
		return WrapFlag("data", err)
	}

	stop, err := postgres.StartPrivate(ctx, string(d), func(error) {}) // the command reports a lost connection
	if err != nil {
		return WrapFlag("data", err)
	}

	err = parsed.Run()
	return errors.Join(err, stop())
}
