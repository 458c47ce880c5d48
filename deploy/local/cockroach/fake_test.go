//go:build environments

package cockroach

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/deploy/local/loopback"
)

// TestMain acts as a fake cockroach binary if the test binary is called through a link named "cockroach".
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "cockroach" {
		fakeBinary{dir: filepath.Dir(os.Args[0])}.main(os.Args[1:])
		return
	}
	goleak.VerifyTestMain(m)
}

// fakeBinary answers this package's commands and queries as CockroachDB's documentation describes.
// Its processes and the test share their state through files in dir.
type fakeBinary struct{ dir string }

func newFakeBinary(t *testing.T) fakeBinary {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	f := fakeBinary{dir: t.TempDir()}
	require.NoError(t, os.Symlink(self, f.path()))
	return f
}

func (f fakeBinary) path() string { return filepath.Join(f.dir, "cockroach") }

// record appends a line to a file in f.dir, where the test and the other fake cockroach processes can read it.
func (f fakeBinary) record(file, line string) {
	out, err := os.OpenFile(filepath.Join(f.dir, file), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	exitOnError(err)
	defer out.Close()
	fmt.Fprintln(out, line)
}

// recorded returns the lines that [fakeBinary.record] has appended to a file, or "" if the file does not exist.
func (f fakeBinary) recorded(file string) string {
	text, _ := os.ReadFile(filepath.Join(f.dir, file))
	return string(text)
}

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "ERROR:", err)
		os.Exit(1)
	}
}

// main imitates one cockroach subcommand, such as "init". It records the arguments in a file that is named after the
// subcommand.
func (f fakeBinary) main(args []string) {
	command, flags := args[0], make(map[string]string)
	for _, arg := range args[1:] {
		name, value, _ := strings.Cut(arg, "=")
		flags[name] = value
	}
	firstCall := f.recorded(command) == ""
	f.record(command, strings.Join(args, " "))
	if f.recorded("fail") == command+"\n" || (command == "init" && firstCall) {
		exitOnError(fmt.Errorf("fake failure of %s", command))
	}
	switch command {
	case "version":
		fmt.Fprintln(os.Stdout, "Build Tag:        v0.0.0-fake\nBuild Time:       never")
	case "init":
		f.record("initialized", "true")
	case "start":
		region, _, _ := strings.Cut(strings.TrimPrefix(flags["--locality"], "region="), ",")
		f.listen(flags["--listen-addr"], region)
		select {} // serve until Server.Close kills this process
	case "demo":
		f.record("initialized", "true")
		port, _ := strconv.Atoi(flags["--sql-port"])
		for i := range globalNodes {
			f.listen(fmt.Sprintf("%s:%d", loopback.Host(), port+i), GlobalRegions()[i/3])
		}
		exitOnError(os.WriteFile(flags["--listening-url-file"], fmt.Appendf(nil, "postgresql://root@%s:%d/defaultdb?sslmode=disable\n", loopback.Host(), port), 0o600))
		_, _ = io.Copy(io.Discard, os.Stdin)
	}
}

func (f fakeBinary) listen(addr, region string) {
	listener, err := net.Listen("tcp4", addr)
	exitOnError(err)
	f.record("regions", region)
	go func() {
		for {
			conn, err := listener.Accept()
			exitOnError(err)
			go f.serve(conn, region)
		}
	}()
}

// serve acts as a CockroachDB node on one SQL connection. If "cockroach init" has not run yet, serve closes the
// connection instead of answering queries.
func (f fakeBinary) serve(conn net.Conn, region string) {
	defer conn.Close()
	backend := pgproto3.NewBackend(conn, conn)
	if _, err := backend.ReceiveStartupMessage(); err != nil || f.recorded("initialized") == "" {
		return
	}
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"})
	backend.Send(&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"})
	for {
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = backend.Flush() // Receive fails too if the connection is broken
		message, _ := backend.Receive()
		query, ok := message.(*pgproto3.Query)
		if !ok {
			return
		}
		backend.Send(&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{{Name: []byte("value"), DataTypeOID: 25}}})
		for _, value := range f.rows(query.String, region) {
			backend.Send(&pgproto3.DataRow{Values: [][]byte{[]byte(value)}})
		}
		backend.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT")})
	}
}

func (f fakeBinary) rows(sql, region string) []string {
	switch sql {
	case "SELECT version()":
		return []string{f.recorded("version-prefix") + "CockroachDB CCL v0.0.0-fake (x86_64-none)"}
	case "SELECT gateway_region()":
		return []string{region}
	case "SELECT region FROM [SHOW REGIONS FROM CLUSTER]":
		return strings.Fields(f.recorded("regions"))
	default:
		f.record("statements", sql)
		return nil
	}
}
