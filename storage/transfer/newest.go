package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"io"

	"likewise/storage"
	"likewise/storage/guard"
)

// newestLines holds the newest line of a file for each (video, user). At equal times, it holds the first line.
//
// An ordinary line needs no entry: its row stores its time, so an older line loses against the row. But an overwriting
// line ignores that time, and a line with NONE stores no time. So the import writes only the newest of such lines.
type newestLines map[keyHash]struct {
	number    int
	unixMicro int64
}

// keyHash identifies a (video, user) in less memory than the ids.
type keyHash [16]byte

func hashKey(set storage.Set) keyHash {
	sum := sha256.Sum256([]byte(string(set.Video) + "\x00" + string(set.User))) // a video id has no control characters
	return keyHash(sum[:])
}

// add remembers the newest line of a (video, user). It starts at that pair's first line that sets NONE or overwrites.
func (n newestLines) add(number int, set storage.Set) {
	needed := set.Desired == storage.None || !set.ReplaceBefore.IsZero()
	if !needed && len(n) == 0 {
		return
	}

	key := hashKey(set)
	at := set.ImportedTime.UnixMicro()
	if newest, found := n[key]; found && at > newest.unixMicro || !found && needed {
		newest.number = number
		newest.unixMicro = at
		n[key] = newest
	}
}

// supersede reports whether another line of the file wins against the given line.
func (n newestLines) supersede(number int, set storage.Set) bool {
	if len(n) == 0 || !guard.NewestLine {
		return false
	}

	newest, found := n[hashKey(set)]
	at := set.ImportedTime.UnixMicro()
	return found && (at < newest.unixMicro || at == newest.unixMicro && number > newest.number)
}

// findNewest reads the whole file, and fills r.newest.
func (r *run) findNewest(ctx context.Context, file io.ReaderAt) error {
	r.newest = newestLines{}
	for l, err := range r.Format.lines(file, reactionColumns()) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if set, invalid := r.toSet(l); invalid == nil {
			r.newest.add(l.number, set)
		}
	}
	return nil
}
