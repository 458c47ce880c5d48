package workload

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
)

// look is what one step asks for the counts of.
type look struct {
	videos []string
	maxAge time.Duration
	with   *Receipt
	far    bool // in another region
}

// look asks one front door after the other until it is answered, and records the
// answers where they are wanted.
func (c *client) look(ctx context.Context, s step, l look) {
	d := c.regions[c.home]
	if l.far {
		d = c.farDoors(s)
	}
	first := d.next()
	for attempt := range c.cfg.MaxAttempts {
		last := attempt+1 == c.cfg.MaxAttempts
		if !c.lookOnce(ctx, d, d.at(first+uint64(attempt)), s, l, last) {
			return
		}
		pause(ctx, defaultPause)
	}
}

// lookOnce asks one front door, and reports whether another one should be asked.
func (c *client) lookOnce(ctx context.Context, d *doors, door door, s step, l look, last bool) bool {
	one := Look{Client: c.id, Region: d.region, Door: door.name, Start: c.history.Now(), MaxAge: l.maxAge, With: l.with}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.AttemptTimeout)
	defer cancel()
	ctx, err := d.tokens.attach(ctx, s.key.User)
	var shown []Look
	if err == nil {
		shown, err = door.look(ctx, l, one)
	}
	took := c.history.Now() - one.Start
	if err == nil {
		c.meter.count(took)
	}
	one.Again = err != nil && !last && (!connect.IsWireError(err) || one.Plain() && judge(err).again)
	if !c.cfg.More.Looks {
		return one.Again
	}
	if err != nil {
		shown = one.failed(l.videos, err)
	}
	for i := range shown {
		shown[i].End = one.Start + took
	}
	c.history.AddLooks(shown...)
	return one.Again
}

// Plain reports whether the counts had to be shown: no age and no token was asked
// for, and the video had not been taken away.
func (l *Look) Plain() bool {
	return l.MaxAge == 0 && l.With == nil && connect.CodeOf(l.Err) != connect.CodeNotFound
}

// failed returns looks at videos that were not answered.
func (l *Look) failed(videos []string, err error) []Look {
	looks := make([]Look, len(videos))
	for i, video := range videos {
		looks[i] = *l
		looks[i].Video, looks[i].Outcome, looks[i].Err = video, Failed, err
	}
	return looks
}

// show fills in what was answered.
func (l *Look) show(counts *likewisev1.Counts) {
	l.Shown = Tally{Likes: counts.GetLikes(), Dislikes: counts.GetDislikes()}
	l.AsOf, l.Source = counts.GetAsOf().AsTime(), counts.GetSource()
}

// look asks one front door, and returns one's like for each video.
func (d door) look(ctx context.Context, l look, one Look) ([]Look, error) {
	if len(l.videos) > 1 {
		return d.lookAtMany(ctx, l, one)
	}
	one.Video = l.videos[0]
	reply, err := d.client.GetCounts(ctx, &likewisev1.GetCountsRequest{
		VideoId: one.Video, MaxStaleness: l.bound(), ConsistencyToken: l.token(),
	})
	one.show(reply.GetCounts())
	return []Look{one}, err
}

func (d door) lookAtMany(ctx context.Context, l look, one Look) ([]Look, error) {
	reply, err := d.client.BatchGetCounts(ctx, &likewisev1.BatchGetCountsRequest{
		VideoIds: l.videos, MaxStaleness: l.bound(), ConsistencyToken: l.token(),
	})
	looks := make([]Look, 0, len(l.videos))
	for _, item := range reply.GetOutcomes() {
		l := one
		l.Video = item.GetVideoId()
		if counts := item.GetCounts(); counts != nil {
			l.show(counts)
		} else {
			l.Outcome = Failed
		}
		looks = append(looks, l)
	}
	return looks, err
}

func (l look) bound() *durationpb.Duration {
	if l.maxAge == 0 {
		return nil
	}
	return durationpb.New(l.maxAge)
}

func (l look) token() string {
	if l.with == nil {
		return ""
	}
	return l.with.Token
}
