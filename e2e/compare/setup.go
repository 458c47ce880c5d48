package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"likewise/deploy/local/loopback"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"

	"likewise/e2e/compare/service"
)

const (
	users  = 50_000
	videos = 100_000 // as in load.lua; the count cache holds this many by default
	secret = "a secret that only this benchmark uses"
)

//go:embed load.lua
var loadScript []byte

// bench holds the running services and their databases.
type bench struct {
	options
	dir      string
	postgres *postgres.Server
	targets  []*target // Likewise comes first
	children []*process.Process
}

// target is a running service.
type target struct {
	name     string
	addr     string
	opsAddr  string // empty unless the service is Likewise
	servers  []int  // the process IDs of the service
	database int    // the process ID of the database

	databaseName string // in PostgreSQL; empty for Redis
}

func (t *target) isLikewise() bool { return t.opsAddr != "" }

// start starts the databases and the services. The caller must call close, also after an error.
func (b *bench) start(ctx context.Context) (err error) {
	if b.dir, err = os.MkdirTemp("", "likewise-compare"); err != nil {
		return err
	}

	options := postgres.Options{Settings: map[string]string{"shared_buffers": "1GB", "max_wal_size": "8GB", "commit_siblings": "0"}}
	if b.postgres, err = postgres.Start(ctx, options); err != nil {
		return err
	}

	var addrs [7]string
	for i := range addrs {
		if addrs[i], err = loopback.FreeAddr(ctx, loopback.Host()); err != nil {
			return err
		}
	}

	redisAddr := addrs[6]
	host, port, _ := net.SplitHostPort(redisAddr)
	redis, err := b.startChild(ctx, redisAddr, "redis-server", "--bind", host, "--port", port, "--protected-mode", "no",
		"--dir", b.dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return err
	}

	b.targets = []*target{
		{name: "likewise", addr: addrs[0], opsAddr: addrs[1], database: b.postgres.Pid(), databaseName: "likewise"},
		{name: "baseline", addr: addrs[2], opsAddr: addrs[3], database: b.postgres.Pid(), databaseName: "baseline"},
		{name: "table", addr: addrs[4], database: b.postgres.Pid(), databaseName: "own"},
		{name: "redis", addr: addrs[5], database: redis},
	}
	if b.baseline == "" {
		b.targets = slices.Delete(b.targets, 1, 2)
	}

	for _, t := range b.targets {
		database := redisAddr
		if t.databaseName != "" {
			if err := b.postgres.CreateDatabase(ctx, t.databaseName); err != nil {
				return err
			}
			database = b.postgres.URL(t.databaseName)
		}

		command := []string{"/proc/self/exe", "-serve", t.name, t.addr, database}
		if t.isLikewise() {
			binary := map[string]string{"likewise": b.likewise, "baseline": b.baseline}[t.name]
			command = []string{binary, "serve", "--region", "eu", "--listen", t.addr, "--ops-listen", t.opsAddr, "--database-url", database}
		}

		pid, err := b.startChild(ctx, t.addr, command...)
		if err != nil {
			return err
		}
		t.servers = []int{pid}
	}

	return b.writeLoadFiles()
}

// startChild starts a program, waits until it accepts connections at addr, and returns its process ID.
func (b *bench) startChild(ctx context.Context, addr string, command ...string) (int, error) {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return 0, err
	}

	log, err := os.CreateTemp(b.dir, "log")
	if err != nil {
		return 0, err
	}
	defer log.Close()

	child, err := process.Start(process.Spec{Path: path, Args: command[1:], Env: []string{"LIKEWISE_JWT_SECRET=" + secret}, Output: log})
	if err != nil {
		return 0, err
	}
	b.children = append(b.children, child)

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err = child.AwaitReady(ctx, func() error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		return 0, fmt.Errorf("start %s: %w\n%s", command[0], err, process.Tail(log.Name()))
	}

	return child.Pid(), nil
}

// writeLoadFiles writes wrk's script, and a token for each user.
func (b *bench) writeLoadFiles() error {
	var tokens strings.Builder
	for i := range users {
		tokens.WriteString(tokenOf(fmt.Sprint("user-", i)) + "\n")
	}

	return errors.Join(
		os.WriteFile(filepath.Join(b.dir, "tokens"), []byte(tokens.String()), 0o600),
		os.WriteFile(filepath.Join(b.dir, "load.lua"), loadScript, 0o600))
}

func tokenOf(user string) string {
	claims := jwt.MapClaims{"sub": user, "exp": time.Now().Add(24 * time.Hour).Unix()}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)) // HMAC cannot fail
	return token
}

func (b *bench) close(ctx context.Context) (err error) {
	for _, child := range b.children {
		child.Kill()
	}
	if b.postgres != nil {
		err = b.postgres.Close(ctx)
	}
	return errors.Join(err, os.RemoveAll(b.dir))
}

// runService runs the service "table" or "redis" in this process, until the process is killed.
func runService(ctx context.Context, name, addr, database string) (err error) {
	var store service.Store
	if name == "redis" {
		store, err = service.NewRedis(database)
	} else {
		store, err = service.NewTable(ctx, database)
	}
	if err != nil {
		return err
	}

	server := http.Server{Addr: addr, Handler: service.Handler(store, []byte(secret))} //nolint:gosec // timeouts would only slow this service
	return server.ListenAndServe()
}
