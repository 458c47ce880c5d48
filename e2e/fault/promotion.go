package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
	"likewise/e2e/world"
)

// promotions are the scenarios in which a standby takes the primary's place.
func promotions() []suite.Scenario {
	return []suite.Scenario{
		{
			Name:    "promotion, synchronous",
			Promise: "with synchronous replication, the primary stopped and the most advanced standby promoted, nothing that was acknowledged is lost",
			Setting: suite.Setting{Name: "synchronous replication", Change: func(cfg *world.Config) { cfg.Synchronous = true }},
			Spoils:  true,
			Run:     on(promote),
			Wants:   suite.Wants{HealWithin: 20 * time.Second},
		},
		{
			Name:    "promotion, asynchronous",
			Promise: "with asynchronous replication acknowledged writes are lost, and the checkers say so",
			Setting: suite.Setting{Name: "asynchronous replication", Change: func(cfg *world.Config) { cfg.Synchronous = false }},
			Spoils:  true,
			Control: true,
			Run:     on(promoteBehind),
		},
	}
}

// standbyOf is the host of a region's standby.
func standbyOf(region string) string { return region + "-standby" }

// promoted is a primary that is killed and gives way to a standby for good.
func (l lab) promoted() suite.Fault {
	pid := l.World.Primary().Pid()
	return suite.Fault{
		Name:   "promotion of the most advanced standby",
		Inject: func(ctx context.Context) error { return l.World.Promote(ctx, "") },
		Proof: func(ctx context.Context) (string, error) {
			if err := isGone(pid); err != nil {
				return "", err
			}
			return fmt.Sprintf("process %d is gone, and process %d takes writes", pid, l.World.Primary().Pid()), l.takesWrites(ctx)
		},
		Heal:   func(context.Context) error { return nil }, // it stays
		CutOff: l.World.Regions(),
	}
}

// takesWrites proves that what takes the primary's place is no standby any more.
func (l lab) takesWrites(ctx context.Context) error {
	return look(ctx, l.World.DatabaseURL(), func(ctx context.Context, conn *pgx.Conn) error {
		var follows bool
		if err := conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&follows); err != nil {
			return err
		}
		if follows {
			return errors.New("it is a standby still")
		}
		return nil
	})
}

func promote(ctx context.Context, l lab) error {
	c := l.caller("promoted")
	if err := c.begin(ctx); err != nil {
		return err
	}
	if err := l.during(ctx, l.promoted(), 0); err != nil {
		return err
	}
	return errors.Join(c.mustLike(ctx, 2*backWithin, l.World.Nodes(), []string{c.user(), c.user(), c.user()}),
		c.shown(ctx, 2*backWithin, l.World.Nodes(), 4))
}

// promoteBehind has clients told of writes that no standby has, and promotes one.
func promoteBehind(ctx context.Context, l lab) error {
	var ways []netsim.Link
	for _, region := range l.World.Regions() {
		if l.World.Standby(region) != nil {
			ways = append(ways, netsim.Bidirectional(netsim.Link{From: "primary", To: standbyOf(region), Service: netsim.Database})...)
		}
	}
	behind, err := l.Fault(ctx, l.broken("all standbys fall behind", netsim.Impairment{Cut: true}, ways))
	if err != nil {
		return err
	}
	if err := errors.Join(l.Let(ctx, time.Second), l.Acknowledged(ctx, 100)); err != nil {
		return err
	}
	if err := l.during(ctx, l.promoted(), 0); err != nil {
		return err
	}
	return errors.Join(behind.Heal(ctx), l.Acknowledged(ctx, 100))
}
