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
// If a file has several lines for one pair, the newest must win. Usually the stored row's timestamp ensures that,
// and the pair needs no entry here. But Importer.Overwrite ignores that timestamp, and a line with NONE does not
// store its time. In these two cases, the import uses this map to skip the older lines.
type newestLines map[keyHash]struct {
	number    int
	unixMicro int64
}

// keyHash identifies a (video, user) in less memory than the ids.
type keyHash [16]byte

func hashKey(set storage.Set) keyHash {
	// The NUL separator is unambiguous, because a video id has no control characters.
	sum := sha256.Sum256([]byte(string(set.Video) + "\x00" + string(set.User)))
	return keyHash(sum[:])
}

// add records a line if it is the newest so far for its (video, user). To save memory, add ignores a pair until one
// of its lines sets NONE or is imported with Overwrite. For other lines, the write itself keeps the newest reaction.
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

// supersede reports whether the import must skip a line, because the file has a newer line for the same video and
// user. At equal times, the first line counts as newer.
func (n newestLines) supersede(number int, set storage.Set) bool {
	if len(n) == 0 || !guard.NewestLine {
		return false
	}

	newest, found := n[hashKey(set)]
	at := set.ImportedTime.UnixMicro()
	return found && (at < newest.unixMicro || at == newest.unixMicro && number > newest.number)
}

// findNewest reads the whole file before the import writes, and records in r.newest which line is the newest for a
// video and user. The import can then skip outdated lines.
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
