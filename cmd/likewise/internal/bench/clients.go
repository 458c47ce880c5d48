package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// tokenLifetime is longer than any benchmark.
const tokenLifetime = 24 * time.Hour

var errNotChanged = errors.New("the reply to a new reaction says that nothing changed")

func videoIDs(n int) []storage.VideoID {
	videos := make([]storage.VideoID, n)
	for i := range videos {
		videos[i] = storage.VideoID(fmt.Sprintf("video-%06d", i))
	}
	return videos
}

// user holds a user's token and encoded requests, so that the measurement does not include their creation.
type user struct {
	token string
	// requests holds a like and a dislike of one video. The user sends them in turn, so every write is a change.
	requests [2][]byte
}

// newUsers creates n users. It calls nextVideo once for each user, to choose the video that the user reacts to.
func (r *run) newUsers(n int, nextVideo func() storage.VideoID) (users []user, err error) {
	r.logf("signing tokens for %s users", cli.WithCommas(n))
	users = make([]user, n)
	var signers errgroup.Group
	signers.SetLimit(runtime.GOMAXPROCS(0))
	for i := range users {
		video := nextVideo()
		signers.Go(func() (err error) {
			users[i], err = newUser("user-"+strconv.Itoa(i), video)
			return err
		})
	}
	return users, signers.Wait()
}

func newUser(id string, video storage.VideoID) (u user, err error) {
	for i, reaction := range []likewisev1.Reaction{likewisev1.Reaction_LIKE, likewisev1.Reaction_DISLIKE} {
		if u.requests[i], err = proto.Marshal(&likewisev1.SetReactionRequest{VideoId: string(video), Reaction: reaction}); err != nil {
			return user{}, fmt.Errorf("encode a request: %w", err)
		}
	}
	u.token, err = cli.SigningFlags{}.Mint(id, tokenLifetime)
	return u, err
}

// writer is a client that writes as each of its users in turn. No other client has these users.
type writer struct {
	users []user
	// sent counts the writes that were acknowledged or have an unknown outcome.
	sent int
	// unknown counts the sent writes that may have changed nothing.
	unknown int
	// uncertain holds the indexes of the users whose latest write has an unknown outcome.
	uncertain map[int]bool
}

// write sends the next user's next reaction. After a refusal, the next call repeats the same write.
func (w *writer) write(ctx context.Context, conn *apiConn) error {
	index, round := w.sent%len(w.users), w.sent/len(w.users)
	u := w.users[index]
	body, err := conn.call(ctx, likewisev1connect.ReactionServiceSetReactionProcedure, u.token, u.requests[round%2])
	if isOutcomeUnknown(err) {
		w.sent++
		w.unknown++
		w.uncertain[index] = true
	}
	if err != nil {
		return err
	}
	var response likewisev1.SetReactionResponse
	if err := proto.Unmarshal(body, &response); err != nil {
		return fmt.Errorf("decode a response: %w", err)
	}
	if !response.GetChanged() {
		if !w.uncertain[index] {
			return errNotChanged
		}
		w.unknown++ // the user's previous write did not commit, so the user already had this reaction
	}
	delete(w.uncertain, index)
	w.sent++
	return nil
}

// writers holds one writer for each client.
type writers []*writer

// newWriters divides the users among the clients. There must be at least as many users as clients.
func newWriters(users []user, clients int) writers {
	all := make(writers, clients)
	for i := range all {
		all[i] = &writer{users: users[i*len(users)/clients : (i+1)*len(users)/clients], uncertain: map[int]bool{}}
	}
	return all
}

// job returns a job in which each client writes on its connection.
func (ws writers) job(name string, rate float64, conns connPool) job {
	return job{name, rate, func(ctx context.Context, client int) error { return ws[client].write(ctx, conns[client]) }}
}

// expected returns the database's contents after the writes so far.
func (ws writers) expected() (want expected) {
	for _, w := range ws {
		want.changes += int64(w.sent - w.unknown)
		want.unknown += int64(w.unknown)
		// Only the latest write of each user counts. Even rounds are likes, and odd rounds are dislikes.
		for write := max(w.sent-len(w.users), 0); write < w.sent; write++ {
			if round := write / len(w.users); round%2 == 0 {
				want.likes++
			} else {
				want.dislikes++
			}
		}
	}
	return want
}

// newRand returns one of many independent random sequences, which are the same in every run.
func newRand(sequence int) *rand.Rand {
	return rand.New(rand.NewPCG(1, uint64(sequence))) //nolint:gosec // no secret
}

// distribution returns a function that picks a random index below n.
type distribution func(random *rand.Rand, n int) func() int

func uniform(random *rand.Rand, n int) func() int {
	return func() int { return random.IntN(n) }
}

// zipf follows Zipf's law with the exponent 1.1. Among 100,000 videos, the most popular video gets about an eighth of the calls.
func zipf(random *rand.Rand, n int) func() int {
	source := rand.NewZipf(random, 1.1, 1, uint64(n-1)) //nolint:gosec // n is positive
	return func() int { return int(source.Uint64()) }   //nolint:gosec // below n
}

// readJob returns a job in which each client reads the counts of random videos, without a token.
func (r *run) readJob(name string, servers target, videos []storage.VideoID, popularity distribution) (_ job, err error) {
	requests := make([][]byte, len(videos))
	for i, video := range videos {
		if requests[i], err = proto.Marshal(&likewisev1.GetCountsRequest{VideoId: string(video)}); err != nil {
			return job{}, fmt.Errorf("encode a request: %w", err)
		}
	}
	conns := r.newConnPool(servers)
	pickVideo := make([]func() int, len(conns))
	for client := range pickVideo {
		pickVideo[client] = popularity(newRand(client), len(videos))
	}
	return job{name, r.flags.rate(), func(ctx context.Context, client int) error {
		_, err := conns[client].call(ctx, likewisev1connect.ReactionServiceGetCountsProcedure, "", requests[pickVideo[client]()])
		return err
	}}, nil
}
