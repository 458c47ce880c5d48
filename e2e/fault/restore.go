package fault

import (
	"context"
	"errors"
	"fmt"

	"likewise/deploy/local/cluster"
	"likewise/e2e/suite"
	"likewise/e2e/world"
	"likewise/storage"
)

// restores are the scenarios in which the database returns to an earlier state (R46).
func restores() []suite.Scenario {
	return []suite.Scenario{{
		Name:    "restore under load",
		Promise: "after pg_restore of an earlier dump, running nodes show the restored counts and accept writes within 10 s",
		// A separate database keeps the dump small.
		Setting: suite.Setting{Name: "restored database", Change: func(*world.Config) {}},
		Spoils:  true,
		Run:     on(restore),
		Wants:   suite.Wants{HealWithin: backWithin},
	}}
}

// restore dumps the database at 3 likes of a video, and restores it at 7.
func restore(ctx context.Context, l lab) error {
	const dumped, lost = 3, 4
	c := l.caller("restored")
	if err := c.addLikes(ctx, dumped, dumped); err != nil {
		return err
	}
	archive, err := l.World.Dump(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(l.Acknowledged(ctx, 300), c.addLikes(ctx, lost, dumped+lost)); err != nil {
		return err
	}
	if err := l.during(ctx, c.restored(archive, dumped), 0); err != nil {
		return err
	}
	if err := c.shownExactly(ctx, dumped); err != nil {
		return err
	}
	return errors.Join(c.addLikes(ctx, 1, dumped+1), c.copied(ctx, backWithin, l.elsewhere(primaryRegion)), l.Acknowledged(ctx, 500))
}

// restored is the restore of an archive in which the video has the given likes.
func (c *caller) restored(archive []byte, likes int64) suite.Fault {
	return suite.Fault{
		Name: "pg_restore --clean of an earlier dump",
		Inject: func(ctx context.Context) error {
			defer c.Restored()
			return c.World.Restore(ctx, archive)
		},
		Proof: func(ctx context.Context) (string, error) {
			recount, err := c.World.Store().Recount(ctx, storage.VideoID(c.video))
			if err == nil && recount.Rows.Likes != likes {
				err = fmt.Errorf("%d likes are stored, want %d", recount.Rows.Likes, likes)
			}
			return fmt.Sprintf("%s is back at %d likes", c.video, likes), err
		},
		Heal:   func(context.Context) error { return nil }, // the writes stay lost
		CutOff: c.World.Regions(),
	}
}

// addLikes adds n likes and waits until every node shows the total.
func (c *caller) addLikes(ctx context.Context, n int, total int64) error {
	users := make([]string, n)
	for i := range users {
		users[i] = c.user()
	}
	if err := c.mustLike(ctx, backWithin, c.World.Nodes(), users); err != nil {
		return err
	}
	return c.shownExactly(ctx, total)
}

// shownExactly waits until every node shows exactly the given likes.
func (c *caller) shownExactly(ctx context.Context, likes int64) error {
	return c.each(ctx, c.World.Nodes(), func(ctx context.Context, n *cluster.Node) error {
		return c.within(ctx, backWithin, fmt.Sprintf("%s showed exactly %d likes", n.Name(), likes), func(ctx context.Context) (bool, error) {
			counts, err := c.counts(ctx, n)
			return counts.GetLikes() == likes, err
		})
	})
}
