package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
)

// standbys are the scenarios in which a region's copy of the database fails it.
func standbys() []suite.Scenario {
	// Writes have nothing to do with it.
	wants := suite.Wants{NoFailures: true, NoUnknown: true, GapWithin: 4 * time.Second, HealWithin: 10 * time.Second}
	return []suite.Scenario{
		{
			Name:    "standby paused",
			Promise: "counts of a region whose standby stands still say how old they are, and are young again within 5 s afterwards; writes notice nothing",
			Run:     on(pauseStandby),
			Wants:   wants,
		},
		{
			Name:    "standby killed",
			Promise: "counts of a region whose standby dies come from the writer's side, and from the standby again when it is back",
			Run:     on(killStandby),
			Wants:   wants,
		},
		{
			Name:    "standby hangs",
			Promise: "counts of a region whose standby answers nobody come from the writer's side",
			Run:     on(hangStandby),
			Wants:   wants,
		},
		{
			Name:    "standby cut from the primary",
			Promise: "counts of a region whose standby hears nothing new are of an honest age, or come from the writer's side",
			Run:     on(cutStandby),
			Wants:   wants,
		},
	}
}

const (
	followerLag = "likewise_storage_follower_lag_seconds"
	standsFor   = 6 * time.Second
	// youngAgain is the promise: how soon counts are young when a standby is back.
	youngAgain = 5 * time.Second
	// copiedAgain is how soon they come from it: it has to start, and to catch up.
	copiedAgain = 15 * time.Second
)

// whileStandbyFails breaks a region's standby, and demands that its nodes go on
// showing counts, all of them as young as ever, since the writer's side has them.
func (l lab) whileStandbyFails(ctx context.Context, region string, fault suite.Fault) error {
	c := l.caller("copied")
	if err := c.begin(ctx); err != nil {
		return err
	}
	inside := l.nodesOf(region)
	err := l.during(ctx, fault, standsFor, func(ctx context.Context) error {
		return c.mustLike(ctx, soon, l.elsewhere(region), []string{c.user()})
	}, func(ctx context.Context) error {
		for range 4 {
			if err := l.Let(ctx, time.Second); err != nil {
				return err
			}
			if err := c.young(ctx, youngAgain, inside); err != nil {
				return err
			}
		}
		return c.shown(ctx, youngAgain, inside, 2)
	})
	if err != nil {
		return err
	}
	return errors.Join(c.young(ctx, youngAgain, l.World.Nodes()), c.copied(ctx, copiedAgain, inside))
}

// pauseStandby has a standby replay nothing. Who asks without a bound is shown
// older and older counts, or younger ones of the writer's side; who bounds their
// age gets them from there.
func pauseStandby(ctx context.Context, l lab) error {
	region := l.far()
	standby := l.World.Standby(region)
	inside := l.nodesOf(region)
	return l.whileStandbyFails(ctx, region, suite.Fault{
		Name:   "replay paused on the standby of " + region,
		Inject: standby.PauseReplay,
		Proof: func(ctx context.Context) (string, error) {
			lag, err := l.sample(ctx, inside[0], followerLag)
			if err == nil && lag < (standsFor/2).Seconds() {
				err = fmt.Errorf("it is %.1f s behind", lag)
			}
			return fmt.Sprintf("%s has its standby %.1f s behind", inside[0].Name(), lag), err
		},
		Heal: standby.ResumeReplay,
	})
}

func killStandby(ctx context.Context, l lab) error {
	region := l.far()
	standby := l.World.Standby(region)
	pid := standby.Pid()
	return l.whileStandbyFails(ctx, region, suite.Fault{
		Name:   "kill -9 of the standby of " + region,
		Inject: standby.Crash,
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("process %d is gone", pid), isGone(pid)
		},
		Heal: standby.Restart,
	})
}

func hangStandby(ctx context.Context, l lab) error {
	region := l.far()
	var pids []int
	return l.whileStandbyFails(ctx, region, suite.Fault{
		Name: "SIGSTOP of all processes of the standby of " + region,
		Inject: func(context.Context) (err error) {
			pids, err = stopTree(l.World.Standby(region).Pid())
			return err
		},
		Proof: func(context.Context) (string, error) {
			return fmt.Sprintf("%d processes are in state T", len(pids)), isStopped(pids...)
		},
		Heal: func(context.Context) error { return goOn(pids) },
	})
}

func cutStandby(ctx context.Context, l lab) error {
	region := l.far()
	way := netsim.Link{From: "primary", To: standbyOf(region), Service: netsim.Database}
	return l.whileStandbyFails(ctx, region, l.broken("the standby of "+region+" cut from the primary", netsim.Impairment{Cut: true}, netsim.Bidirectional(way)))
}
