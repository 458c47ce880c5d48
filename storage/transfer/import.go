package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// chunkLines is the most reactions that an import reads from its file before it stores them and its
	// progress.
	chunkLines = 65_536
	// groupSlots is the number of slots whose reactions an import writes together on PostgreSQL. More slots let a transaction
	// add more likes to each counter shard that it locks. Fewer slots block fewer writes of clients.
	groupSlots = 32
	// groupsAtOnce limits an import's concurrent goroutines. Each writes the reactions of one group of slots, except
	// for one that reads ahead in the file.
	groupsAtOnce = 4
	// BatchLines is the most reactions that an import submits at once. The Store's batch limit should equal it.
	BatchLines = 1024
)

var (
	errDeleted    = errors.New(`the video is deleted: run "likewise video enable" first`)
	errWasDeleted = errors.New(`rejected earlier for a deleted video: run "likewise video enable", and import its lines as a new file`)
)

// Importer imports reactions from CSV or JSON lines files. Store, SlotOf, Reject and Progress are required.
type Importer struct {
	// Store must be running.
	Store  *sqlstore.Store
	SlotOf func(storage.VideoID, storage.UserID) storage.Slot
	Format Format
	// Again allows importing a file a second time, and continuing an import after tombstones have expired. Both can
	// bring back reactions that users have removed since.
	Again bool
	// Overwrite makes the file replace stored reactions even if they are newer than the file's lines. Reactions made
	// after the import first started still stay.
	Overwrite bool
	// DryRun makes the import report what it would do, and store nothing.
	DryRun bool
	// Rate limits the reactions imported per second. 0 is unlimited.
	Rate int
	// Reject is called for each line of the file that cannot be imported. Progress receives the number of
	// bytes read so far.
	Reject   func(line int, reason error)
	Progress func(done, total int64)
	// Observe receives each line that the import has compared with the stored reaction, in no particular order.
	Observe func(Write)
}

// Write is a valid line of an imported file, and the result of storing it.
type Write struct {
	Line int
	Set  storage.Set
	// Previous and Stored are the reactions before and after the write.
	Previous, Stored storage.Reaction
	refused          bool // the video is deleted
}

// Lost reports whether the imported line was overruled: the database kept a different reaction, for example a newer
// one.
func (w Write) Lost() bool { return w.Stored != w.Set.Desired }

// Summary counts the lines of a file by their result.
type Summary struct {
	Changed   int `json:"changed"`
	Unchanged int `json:"unchanged"` // an equal or newer reaction was already stored, or is in the file
	Lost      int `json:"lost"`      // the part of Unchanged where the database kept a different reaction
	Erased    int `json:"erased"`    // the line predates the erasure of its user's data
	Skipped   int `json:"skipped"`   // an earlier import of the file had finished the line
	Rejected  int `json:"rejected"`  // includes the lines that an earlier import of the file rejected

	// Conflicting counts the lines that contradict an earlier line of the same video and user. These lines also have
	// one of the results above.
	Conflicting int `json:"conflicting"`
}

// run is the state of one import.
type run struct {
	Importer
	Summary
	hash        string
	identity    string    // changes when the database is restarted or restored
	lastLine    int       // the last line that an earlier import finished
	maybeStored int       // how many of the next reactions an interrupted import may have stored
	started     time.Time // when the import began; a resumed import keeps the original time
	superseded  *os.File  // has the byte 1 at offset n if line n loses against another line
	states      []stateLine
	limiter     *rate.Limiter // its burst is the size of a batch

	// deleted holds the range of lines that the import has rejected for each deleted video. It is part of the stored progress.
	deleted map[storage.VideoID]lineRange

	// groupOf maps each slot to a group of slots. The import writes different groups concurrently, and the batches
	// within a group one at a time.
	groupOf [storage.Slots]storage.Slot
	// batchSlots is the number of consecutive slots that may share a batch.
	batchSlots storage.Slot
}

type lineRange struct{ First, Last int }

// Import imports a file, or resumes an interrupted import of the same file. It resumes only if the file's content
// and the options for interpreting it are unchanged.
func (im Importer) Import(ctx context.Context, file *io.SectionReader) (Summary, error) {
	if err := im.Format.check(file); err != nil {
		return Summary{}, err
	}
	next, err := im.Format.newReader(file, reactionColumns())
	if err != nil {
		return Summary{}, err
	}

	r := im.newRun()
	if err := r.begin(ctx, io.NewSectionReader(file, 0, file.Size())); err != nil {
		return Summary{}, err
	}

	r.superseded, err = TempFile()
	if err != nil {
		return Summary{}, err
	}
	defer r.superseded.Close()

	if err := r.findSuperseded(ctx, file); err != nil {
		return Summary{}, err
	}
	r.chooseGroups(ctx)

	var chunk []Write
	readAhead := func() (err error) {
		chunk, err = r.readChunk(next)
		return err
	}
	if err := readAhead(); err != nil {
		return r.Summary, err
	}

	for len(chunk) > 0 {
		last := slices.MaxFunc(chunk, func(a, b Write) int { return a.Line - b.Line }).Line
		position, _ := file.Seek(0, io.SeekCurrent) // cannot fail

		if err := r.writeChunk(ctx, chunk, readAhead); err != nil {
			return r.Summary, err
		}
		if err := r.saveProgress(ctx, last); err != nil {
			return r.Summary, err
		}
		r.Progress(position, file.Size())
	}

	if err := r.importStates(ctx); err != nil {
		return r.Summary, err
	}
	return r.Summary, r.saveProgress(ctx, 0)
}

func (im Importer) newRun() *run {
	r := &run{Importer: im, limiter: rate.NewLimiter(rate.Inf, BatchLines), deleted: map[storage.VideoID]lineRange{}}
	if im.Rate > 0 {
		r.limiter = rate.NewLimiter(rate.Limit(im.Rate), min(1+im.Rate/10, BatchLines))
	}
	return r
}

// readChunk returns the file's next valid reactions that are not imported yet, in the order in which to
// store them. The result is empty at the end of the file.
func (r *run) readChunk(next func() (line, error)) (chunk []Write, err error) {
	// With a rate limit, a chunk holds at most one second's lines, so that the import saves its progress every
	// second.
	for len(chunk) < min(chunkLines, cmp.Or(r.Rate, chunkLines)) {
		l, err := next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}

		if state, isState := l.toState(); isState {
			// Collect video states even from lines that an interrupted import has passed. States are stored only at
			// the end of an import, so that import may not have stored them.
			r.states = append(r.states, state)
			continue
		}

		superseded, err := r.isSuperseded(l.number)
		if err != nil {
			return nil, err
		}

		set, invalid := r.toSet(l)
		switch deleted := r.deleted[set.Video]; {
		case invalid != nil:
			r.reject(l.number, invalid)
		case deleted.First <= l.number && l.number <= deleted.Last && !superseded:
			r.reject(l.number, errWasDeleted)
		case l.number <= r.lastLine:
			r.Skipped++
		case superseded:
			r.Unchanged++
		default:
			set.Slot = r.SlotOf(set.Video, set.User)
			chunk = append(chunk, Write{Line: l.number, Set: set})
		}
	}

	slices.SortFunc(chunk, func(a, b Write) int { return r.compareWrites(&a.Set, &b.Set) })
	return chunk, nil
}

// toSet validates an imported line and converts it to a write. The caller must fill in the slot.
func (r *run) toSet(l line) (storage.Set, error) {
	// Every run of an import must reject the same lines, so "in the future" means after the first start.
	set, invalid := r.Format.toSet(l.fields, r.started)
	set.DryRun = r.DryRun
	if r.Overwrite {
		set.ReplaceBefore = r.started
	}
	return set, cmp.Or(l.problem, invalid)
}

// writeChunk stores imported reactions, and runs readAhead concurrently with their commits.
func (r *run) writeChunk(ctx context.Context, chunk []Write, readAhead func() error) error {
	if err := r.checkTombstones(ctx); err != nil {
		return err
	}

	erased, err := r.erasedAmong(ctx, chunk)
	if err != nil {
		return err
	}

	if r.maybeStored > 0 {
		r.maybeStored -= len(chunk)
		if err := r.restartErasures(ctx, chunk, erased); err != nil {
			return err
		}
	}

	kept := slices.DeleteFunc(chunk, erased)
	r.Erased += len(chunk) - len(kept)

	if err := r.commitAll(ctx, kept, readAhead); err != nil {
		return err
	}

	// An erasure or the sweeper may have run during the writes.
	erased, err = r.erasedAmong(ctx, kept)
	if err != nil {
		return err
	}
	return cmp.Or(r.restartErasures(ctx, kept, erased), r.checkTombstones(ctx))
}

// restartErasures repeats the erasure of each user who has an erased reaction in stored. An erasure that ran
// concurrently with the import may have finished before the import wrote that reaction.
func (r *run) restartErasures(ctx context.Context, stored []Write, erased func(Write) bool) error {
	if r.DryRun {
		return nil
	}

	restarted := map[storage.UserID]bool{}
	for _, w := range stored {
		if !erased(w) || restarted[w.Set.User] {
			continue
		}

		if err := erasure.Restart(ctx, r.Store.DB, w.Set.User); err != nil {
			return err
		}
		restarted[w.Set.User] = true
	}
	return nil
}

// chooseGroups divides the slots into groups that the import writes concurrently. On CockroachDB, each region's
// slots form one group: they update the same counter row of a video, so concurrent transactions within a region
// would wait for each other's locks. If the regions are unknown, all slots form one group.
func (r *run) chooseGroups(ctx context.Context) {
	if !r.Store.DB.SQL.Traits.OneSlot {
		r.batchSlots = groupSlots
		for slot := range r.groupOf {
			r.groupOf[slot] = storage.Slot(slot) / groupSlots
		}
		return
	}

	r.batchSlots = 1
	r.Store.DB.LoadPlacement(ctx)
	if _, placement := r.Store.DB.SQL.ForSlots(0); placement != nil {
		for slot := range r.groupOf {
			r.groupOf[slot] = placement.LowestSlot(storage.Slot(slot))
		}
	}
}

// compareWrites sorts writes so that the writes that can share a transaction are adjacent, and then by video and
// user. One transaction thus gets many likes of the same video, and updates the video's counter shard once for all
// of them.
func (r *run) compareWrites(a, b *storage.Set) int {
	if order := cmp.Or(cmp.Compare(r.groupOf[a.Slot], r.groupOf[b.Slot]), cmp.Compare(a.Slot/r.batchSlots, b.Slot/r.batchSlots)); order != 0 {
		return order
	}
	if order := strings.Compare(string(a.Video), string(b.Video)); order != 0 {
		return order
	}
	return strings.Compare(string(a.User), string(b.User))
}

func (r *run) commitAll(ctx context.Context, chunk []Write, readAhead func() error) error {
	groups, writing := errgroup.WithContext(ctx)
	groups.SetLimit(groupsAtOnce)
	groups.Go(readAhead)
	for _, group := range splitBy(chunk, func(slot storage.Slot) storage.Slot { return r.groupOf[slot] }) {
		groups.Go(func() error { return r.commitGroup(writing, group) })
	}

	if err := groups.Wait(); err != nil {
		return err
	}

	for _, w := range chunk {
		r.count(w)
	}
	return nil
}

func (r *run) reject(line int, reason error) {
	r.Rejected++
	r.Reject(line, reason)
}

// count adds a finished write to the summary, and reports it.
func (r *run) count(w Write) {
	if w.refused {
		lines := r.deleted[w.Set.Video]
		r.deleted[w.Set.Video] = lineRange{min(cmp.Or(lines.First, w.Line), w.Line), max(lines.Last, w.Line)}
		r.reject(w.Line, errDeleted)
		return
	}

	if w.Previous != w.Stored {
		r.Changed++
	} else {
		r.Unchanged++
	}

	if w.Lost() {
		r.Lost++
	}
	if r.Observe != nil {
		r.Observe(w)
	}
}

func (r *run) commitGroup(ctx context.Context, group []Write) error {
	for _, writes := range splitBy(group, func(slot storage.Slot) storage.Slot { return slot / r.batchSlots }) {
		for batch := range slices.Chunk(writes, r.limiter.Burst()) {
			if err := r.commit(ctx, batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitBy splits writes into parts with equal keys. The writes must be sorted by key.
func splitBy(writes []Write, key func(storage.Slot) storage.Slot) (parts [][]Write) {
	for len(writes) > 0 {
		n := sort.Search(len(writes), func(i int) bool { return key(writes[i].Set.Slot) > key(writes[0].Set.Slot) })
		parts = append(parts, writes[:n])
		writes = writes[n:]
	}
	return parts
}

// erasedAmong looks up which users in chunk were erased. It returns a predicate: is an imported
// reaction older than its user's erasure? If so, the import must not keep the reaction.
func (r *run) erasedAmong(ctx context.Context, chunk []Write) (func(Write) bool, error) {
	users := sqldb.Column(chunk, func(w Write) storage.UserID { return w.Set.User })

	cutoffs, err := erasure.Cutoffs(ctx, r.Store.DB, users)
	return func(w Write) bool { return w.Set.ImportedTime.Before(cutoffs[w.Set.User]) }, err
}

// commit stores imported reactions, and retries the failed ones for up to a minute. A retry is safe
// after any error, because an import never overwrites a newer reaction.
func (r *run) commit(ctx context.Context, batch []Write) error {
	if err := r.limiter.WaitN(ctx, len(batch)); err != nil {
		return err
	}

	_, err := backoff.Retry(ctx, func() (_ struct{}, err error) {
		failed := 0 // the failed writes move to the front of the batch
		for i, reply := range r.Store.SetAll(ctx, sqldb.Column(batch, func(w Write) storage.Set { return w.Set })...) {
			batch[i].Previous = reply.Result.Previous
			batch[i].Stored = reply.Result.Reaction
			_, batch[i].refused = errors.AsType[*storage.VideoStateError](reply.Err)

			if reply.Err != nil && !batch[i].refused {
				batch[failed], batch[i] = batch[i], batch[failed]
				failed++
				err = reply.Err
			}
		}

		batch = batch[:failed]
		return struct{}{}, err
	}, backoff.WithMaxElapsedTime(time.Minute))
	return err
}
