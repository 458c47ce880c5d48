package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/storage/sqlstore"
)

const (
	// stopTimeout bounds the shutdown of all nodes and databases.
	stopTimeout = 30 * time.Second
	// clearLine erases the status line on a terminal.
	clearLine = "\r\x1b[K"
)

// environment holds the databases, nodes and connections of a running demo.
type environment struct {
	flags   *Command
	regions []string

	// out receives the welcome text and the status line. log receives progress messages.
	out, log       io.Writer
	showStatusLine bool
	// printLabURL runs before each progress message, and prints only once.
	// So the Lab's URL is the first line, and a demo that fails at once prints only its error.
	printLabURL func()

	server      databaseServer
	standbys    map[string]*postgres.Standby // by region
	databaseURL string
	regionURLs  map[string]string // the database URL that each region's nodes use
	store       *sqlstore.Store

	cluster *cluster.Cluster
	client  *http.Client // calls the nodes

	labListener   net.Listener // nil with --headless
	databaseLinks *wan.Network
	restarts      sync.RWMutex // read-locked during a node's restart; the Lab locks it during a fault

	cleanups []func(context.Context) error
}

// runDemo starts the database and the nodes, runs traffic, checks the counts, and stops all processes.
// The end of ctx stops the traffic. The end of checkCtx also cancels the check.
func (e *environment) runDemo(ctx, checkCtx context.Context) (_ result, err error) {
	start := time.Now()
	defer func() { err = errors.Join(err, e.stop(ctx)) }()

	for _, step := range []func(context.Context) error{
		e.listenForLab, e.startDatabase, e.linkDatabase, e.startNodes, e.connect, e.writeState,
	} {
		if err := step(ctx); err != nil {
			return result{}, err
		}
	}

	if !e.flags.Headless {
		if err := e.printWelcome(); err != nil {
			return result{}, err
		}
	}
	startupTime := time.Since(start)

	r, err := e.runAndCheck(ctx, checkCtx)
	r.FirstCallSeconds = seconds(startupTime)
	return r, err
}

// onStop registers a function that stop calls.
func (e *environment) onStop(cleanup func(context.Context) error) {
	e.cleanups = append(e.cleanups, cleanup)
}

// stop calls all cleanup functions in reverse order, even if ctx has ended or a function fails.
func (e *environment) stop(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()

	if e.server != nil {
		e.logf("stopping")
	}

	for _, cleanup := range slices.Backward(e.cleanups) {
		err = errors.Join(err, cleanup(ctx))
	}
	return err
}

// connect opens the demo's own connections to the database and to the nodes.
func (e *environment) connect(ctx context.Context) (err error) {
	if e.store, err = sqlstore.Open(ctx, sqlstore.Config{URL: e.databaseURL}); err != nil {
		return err
	}

	e.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: warmUpConcurrency}}
	e.onStop(func(context.Context) error {
		e.client.CloseIdleConnections()
		e.store.Close()
		return nil
	})
	return nil
}

func (e *environment) logf(format string, args ...any) { e.logLine(fmt.Sprintf(format, args...)) }

func (e *environment) logLine(line string) {
	if e.printLabURL != nil {
		e.printLabURL()
	}
	if e.showStatusLine {
		fmt.Fprint(e.out, clearLine)
	}
	fmt.Fprintln(e.log, line)
}
