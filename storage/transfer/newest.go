package transfer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"likewise/storage"
	"likewise/storage/guard"
)

// partitionBytes is the share of an imported file whose lines the import compares in memory at once.
const partitionBytes = 16 << 20

// candidate is a valid line, reduced to the fields that decide between the lines of one video and user.
type candidate struct {
	Key             [16]byte // a hash of the video and the user
	Line, UnixMicro int64    // UnixMicro is 0 for a line without a time
	Reaction        storage.Reaction
}

// TempFile creates a file without a name, so that even a killed import leaves no file behind.
func TempFile() (*os.File, error) {
	file, err := os.CreateTemp("", "likewise-import-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}

	os.Remove(file.Name()) // the open file stays usable
	return file, nil
}

// findSuperseded reads the whole file before the import writes. It marks all lines of a video and user as superseded,
// except for the newest line. The database cannot choose that line: NONE stores no time, Overwrite ignores the stored
// time, and at equal times the stored reaction wins.
//
// To bound its memory, findSuperseded partitions the lines by their key into temporary files.
func (r *run) findSuperseded(ctx context.Context, file *io.SectionReader) error {
	var partitions []*bufio.ReadWriter
	for range 1 + file.Size()/partitionBytes {
		temp, err := TempFile()
		if err != nil {
			return err
		}
		defer temp.Close()

		// The writer has its own offset, so the reader starts at the beginning of the file.
		partitions = append(partitions, bufio.NewReadWriter(bufio.NewReader(temp), bufio.NewWriter(io.NewOffsetWriter(temp, 0))))
	}

	for l, err := range r.Format.lines(file, reactionColumns()) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}

		set, invalid := r.toSet(l)
		if invalid != nil {
			continue
		}

		// The NUL separator is unambiguous, because a video id has no control characters.
		hash := sha256.Sum256([]byte(string(set.Video) + "\x00" + string(set.User)))
		partition := partitions[int(binary.BigEndian.Uint16(hash[:]))%len(partitions)]
		entry := candidate{[16]byte(hash[:]), int64(l.number), set.ImportedTime.UnixMicro(), set.Desired}
		_ = binary.Write(partition, binary.BigEndian, entry) // Flush returns the error
	}

	for _, partition := range partitions {
		if err := cmp.Or(partition.Flush(), r.markSuperseded(partition), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// markSuperseded compares the lines of one partition. A later line wins, unless it has a time and that time is older.
// A line without a time counts as being as new as the line that it supersedes.
func (r *run) markSuperseded(partition io.Reader) error {
	newest := map[[16]byte]candidate{}
	for {
		var later candidate
		if err := binary.Read(partition, binary.BigEndian, &later); err != nil {
			return ignoreEOF(err)
		}

		earlier, found := newest[later.Key]
		later.UnixMicro = cmp.Or(later.UnixMicro, earlier.UnixMicro)

		loser := later
		if later.UnixMicro >= earlier.UnixMicro {
			newest[later.Key] = later
			loser = earlier
		}
		if !found {
			continue
		}

		if later.Reaction != earlier.Reaction {
			r.Conflicting++
		}
		if _, err := r.superseded.WriteAt([]byte{1}, loser.Line); err != nil {
			return err
		}
	}
}

// isSuperseded reports whether the file has a newer line for the same video and user.
func (r *run) isSuperseded(line int) (bool, error) {
	mark := []byte{0}
	_, err := r.superseded.ReadAt(mark, int64(line))
	return mark[0] == 1 && guard.NewestLine, ignoreEOF(err)
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
