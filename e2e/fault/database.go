package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/e2e/suite"
	"likewise/e2e/world"
)

// backWithin is how soon writes are taken again after the database is back.
const backWithin = 10 * time.Second

// databases are the scenarios in which the database breaks, or the way to it does
// at a COMMIT.
func databases() []suite.Scenario {
	return []suite.Scenario{
		{
			Name:    "crash of the database",
			Promise: "a database that is killed and recovers has all that was acknowledged; writes are taken again within 10 s",
			Run:     on(crash),
			Wants:   suite.Wants{HealWithin: backWithin},
		},
		{
			Name:    "pause of the database",
			Promise: "a database that hangs for 3 s costs its clients these 3 s, and counts are shown meanwhile",
			Run:     on(hang),
			Wants:   suite.Wants{HealWithin: backWithin, GapWithin: 8 * time.Second},
		},
		{
			Name:    "read-only database",
			Promise: "a database that takes no writes has them refused clearly, in time; nothing is half done",
			Run:     on(readOnly),
			Wants:   suite.Wants{HealWithin: backWithin},
		},
		{
			Name:    "full disk",
			Promise: "a database whose disk is full has writes refused; once there is room, all goes on as if nothing had been",
			Setting: suite.Setting{Name: "small disk", Change: func(cfg *world.Config) { cfg.SmallDisk = true }},
			Run:     on(fullDisk),
			Wants:   suite.Wants{HealWithin: 20 * time.Second},
		},
	}
}

// crashed is a database that is killed until it is started again.
func (l lab) crashed() suite.Fault {
	primary := l.World.Primary()
	pid := primary.Pid()
	return suite.Fault{
		Name:   "kill -9 of the database",
		Inject: primary.Crash,
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("process %d is gone", pid), isGone(pid)
		},
		Heal:   primary.Restart,
		CutOff: l.World.Regions(),
	}
}

// crash kills the database under load, and leaves it dead for a while.
func crash(ctx context.Context, l lab) error {
	c := l.caller("crash")
	if err := c.begin(ctx); err != nil {
		return err
	}
	if err := l.during(ctx, l.crashed(), 3*time.Second); err != nil {
		return err
	}
	return errors.Join(c.mustLike(ctx, backWithin, l.World.Nodes(), []string{c.user(), c.user(), c.user()}),
		c.shown(ctx, soon, l.World.Nodes(), 4))
}

// hang stops all processes of the database for 3 s.
func hang(ctx context.Context, l lab) error {
	var pids []int
	return l.during(ctx, suite.Fault{
		Name: "SIGSTOP of all processes of the database",
		Inject: func(context.Context) (err error) {
			pids, err = stopTree(l.World.Primary().Pid())
			return err
		},
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("%d processes are in state T", len(pids)), isStopped(pids...)
		},
		Heal: func(context.Context) error { return goOn(pids) },
	}, 3*time.Second)
}

const (
	readOnlyByDefault = "default_transaction_read_only"
	sqlReadOnly       = "25006"
	sqlDiskFull       = "53100"
)

// readOnly has the database refuse writes, as one does that was made a reader by
// mistake.
func readOnly(ctx context.Context, l lab) error {
	c := l.caller("read-only")
	if err := c.begin(ctx); err != nil {
		return err
	}
	primary := l.World.Primary()
	fault := suite.Fault{
		Name:   "read-only database",
		Inject: func(ctx context.Context) error { return primary.Set(ctx, readOnlyByDefault, "on") },
		Proof: func(ctx context.Context) (string, error) {
			return l.refusal(ctx, sqlReadOnly)
		},
		Heal:   func(ctx context.Context) error { return primary.Reset(ctx, readOnlyByDefault) },
		CutOff: l.World.Regions(),
	}
	var whiles []func(context.Context) error
	for _, n := range l.World.Nodes() {
		whiles = append(whiles, func(ctx context.Context) error { return c.refuses(ctx, n) })
	}
	err := l.during(ctx, fault, 4*time.Second, append(whiles, func(ctx context.Context) error {
		return c.shown(ctx, soon, l.World.Nodes(), 1)
	})...)
	return errors.Join(err, c.mustLike(ctx, backWithin, l.World.Nodes(), []string{c.user()}))
}

// refusal has the database itself say that it takes no writes.
func (l lab) refusal(ctx context.Context, want string) (string, error) {
	var refused error
	err := look(ctx, l.World.DatabaseURL(), func(ctx context.Context, conn *pgx.Conn) error {
		if _, refused = conn.Exec(ctx, "CREATE TABLE refused AS SELECT repeat('x', 1000) AS filler FROM generate_series(1, 50000)"); refused == nil {
			_, err := conn.Exec(ctx, "DROP TABLE refused")
			return errors.Join(errors.New("it takes writes"), err)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	if stateOf(refused) != want {
		return "", fmt.Errorf("it refused for another reason: %w", refused)
	}
	return "the database refuses: " + refused.Error(), nil
}

// fullDisk leaves the database no room.
func fullDisk(ctx context.Context, l lab) error {
	c := l.caller("full")
	if err := c.begin(ctx); err != nil {
		return err
	}
	primary := l.World.Primary()
	fault := suite.Fault{
		Name:   "full disk of the database",
		Inject: func(context.Context) error { return primary.FillDisk() },
		Proof: func(ctx context.Context) (string, error) {
			if !primary.Runs() {
				return "the database could not write its log, and ended", nil
			}
			proof, err := l.refusal(ctx, sqlDiskFull)
			if err != nil && strings.Contains(err.Error(), "could not write init file") { // this error has no SQLSTATE of its own
				return "the database has no room for the file that a new session writes", nil
			}
			return proof, err
		},
		Heal: func(ctx context.Context) error {
			err := primary.FreeDisk()
			if !primary.Runs() {
				err = errors.Join(err, primary.Restart(ctx))
			}
			return err
		},
		CutOff: l.World.Regions(),
	}
	// A COMMIT for which there is no room may end the server, and the server come
	// back to the next one: then nobody knows what became of either, time and again.
	const lasts, patience = 8 * time.Second, 30 * time.Second
	var refused atomic.Bool
	err := l.during(ctx, fault, lasts, func(ctx context.Context) error {
		// The server makes room, as it removes old log, until there is none to remove.
		for began := time.Now(); !refused.Load() || time.Since(began) < lasts-time.Second; {
			if err := errors.Join(l.Let(ctx, 500*time.Millisecond), primary.FillDisk()); err != nil {
				return err
			}
		}
		return nil
	}, func(ctx context.Context) error {
		defer refused.Store(true)
		for {
			err := c.refusesIn(ctx, patience, l.anyNode())
			if !errors.Is(err, errTaken) {
				return err
			}
			// There was room for one more in the log, in which it is.
		}
	})
	return errors.Join(err, c.mustLike(ctx, 2*backWithin, l.World.Nodes(), []string{c.user()}))
}
