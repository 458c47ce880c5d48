package postgres

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"time"

	"likewise/deploy/local/loopback"
)

// Durability selects which crashes an acknowledged commit survives.
type Durability int

const (
	// Durable is PostgreSQL's default: an acknowledged commit survives a crash of the machine.
	Durable Durability = iota
	// Volatile is the fastest mode, for tests. A crash of the server loses the latest commits,
	// and a crash of the machine may corrupt the data.
	Volatile
	// CrashSafe is for tests that crash the server. A commit writes its WAL without fsync, so the commit survives a
	// crash of PostgreSQL, but not a crash of the machine.
	CrashSafe
)

func (d Durability) settings() map[string]string {
	switch d {
	case Volatile:
		return map[string]string{"fsync": "off", "synchronous_commit": "off", "full_page_writes": "off"}
	case CrashSafe:
		// Although fsync is off, leave PostgreSQL's full_page_writes setting on. A killed server can leave a page half
		// written, and crash recovery needs full_page_writes to repair that page.
		return map[string]string{"fsync": "off", "synchronous_commit": "on"}
	default:
		return nil
	}
}

// Options configure a server. The zero value starts a durable server in a temporary folder.
type Options struct {
	// URL, if set, makes Start connect to a running server instead of starting one.
	// It must be a postgres:// URL of a user with the right to create databases.
	URL string
	// BinDir is the folder of initdb and postgres. By default, Start searches for these programs.
	BinDir string
	// DataDir keeps the data between runs. The default is a temporary folder, which Close removes.
	DataDir string
	// Durability is Durable by default.
	Durability Durability
	// CacheInitdb saves a second at the start: a temporary data folder is a copy of a cached result of initdb.
	// All such servers of one account have the same password and system identifier. CacheInitdb has no effect with DataDir.
	CacheInitdb bool
	// MaxConnections is 300 by default, which is enough for six nodes and the demo.
	MaxConnections int
	// Settings are more server settings, such as "deadlock_timeout". [Server.Set] cannot override them.
	Settings map[string]string
	// Host is the IP address that the server listens on. The default is [loopback.Host].
	Host string
	// Port is the port that the server listens on. The default is a free port.
	Port int
	// Networks lists the client networks that may connect, in addition to loopback.
	Networks []netip.Prefix
	// Within, if set, makes the server run in a Linux network namespace; see [process.Spec]. This package then connects
	// to the server through a Unix socket, which still works when a test cuts the namespace's network.
	Within func(func() error) error
	// DiskSize puts the data on a tmpfs of that many bytes, which [Server.FillDisk] can fill.
	// It needs Linux and the right to mount, and cannot be combined with DataDir.
	DiskSize int64
	// LogFile is the file that the server appends its log to. The default is a file in the data folder.
	LogFile string
	// StartTimeout limits the time until a started server answers, including crash recovery.
	// It does not cover the download or initdb. The default is a minute.
	StartTimeout time.Duration
	// Progress, if set, receives one line before each slow step.
	Progress func(string)

	privateDir string // set only by StartPrivate
}

// FromEnvironment returns the options that LIKEWISE_POSTGRES_URL and LIKEWISE_POSTGRES_BIN select.
func FromEnvironment() Options {
	return Options{URL: os.Getenv("LIKEWISE_POSTGRES_URL"), BinDir: os.Getenv("LIKEWISE_POSTGRES_BIN")}
}

func (o Options) withDefaults() Options {
	o.MaxConnections = cmp.Or(o.MaxConnections, 300)
	o.Host = cmp.Or(o.Host, loopback.Host())
	o.StartTimeout = cmp.Or(o.StartTimeout, time.Minute)
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	return o
}

func (o Options) validate() error {
	if o.URL != "" && (o.DataDir != "" || o.BinDir != "") {
		return errors.New("the URL of a running server excludes a data folder and a program folder: leave out the URL, or the folders")
	}
	if o.DiskSize != 0 && (o.DataDir != "" || o.URL != "") {
		return errors.New("DiskSize excludes DataDir and URL")
	}
	return nil
}
