package suite

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
)

// keep writes what is known of a run that failed into a folder: the row, the
// broken promises, and what clients asked and were told.
func keep(row Row, s *Stage) error {
	if err := os.MkdirAll(row.Kept, 0o750); err != nil {
		return fmt.Errorf("keeping a history: %w", err)
	}
	errs := []error{
		into(row.Kept, "row.json", func(w io.Writer) { writeJSON(w, row) }),
		into(row.Kept, "violations.txt", func(w io.Writer) { fmt.Fprintln(w, check.Report(row.Violations)) }),
	}
	if s.clients != nil {
		h := s.clients.History()
		errs = append(errs,
			into(row.Kept, "history.txt", func(w io.Writer) { writeOps(w, h.Ops()) }),
			into(row.Kept, "counts.txt", func(w io.Writer) { writeLooks(w, h.CountReads()) }),
		)
	}
	return errors.Join(errs...)
}

func into(dir, name string, write func(io.Writer)) error {
	file, err := os.Create(filepath.Join(dir, name))
	if err != nil {
		return fmt.Errorf("keeping a history: %w", err)
	}
	buffered := bufio.NewWriter(file)
	write(buffered)
	if err := errors.Join(buffered.Flush(), file.Close()); err != nil {
		return fmt.Errorf("keeping %s: %w", name, err)
	}
	return nil
}

// writeOps writes a line for each operation, in the order of the calls.
func writeOps(w io.Writer, ops []workload.Op) {
	slices.SortStableFunc(ops, func(a, b workload.Op) int { return cmp.Compare(a.Call, b.Call) })
	for i := range ops {
		op := &ops[i]
		fmt.Fprintf(w, "%s %s client %d at %s: %s of %s to %s", span(op.Call, op.Return), op.Outcome, op.Client, op.Node, op.Kind, op.Key.User, op.Key.Video)
		if op.Kind == workload.Set {
			fmt.Fprintf(w, ", wants %s", op.Desired)
		}
		if op.Expected != nil {
			fmt.Fprintf(w, " if version %d", *op.Expected)
		}
		if op.IdempotencyKey != "" {
			fmt.Fprintf(w, " under key %s", op.IdempotencyKey)
		}
		fmt.Fprintf(w, ", %d attempts", op.Attempts)
		if op.HasResult() {
			fmt.Fprintf(w, " → %+v", op.Result)
		}
		if op.Err != nil {
			fmt.Fprintf(w, " → %s", sentence(op.Err))
		}
		fmt.Fprintln(w)
	}
}

// writeLooks writes a line for each answer to somebody who asked for counts.
func writeLooks(w io.Writer, looks []workload.CountRead) {
	for i := range looks {
		l := &looks[i]
		fmt.Fprintf(w, "%s %s client %d at %s: %s", span(l.Call, l.Return), l.Outcome, l.Client, l.Node, l.Video)
		if l.Err != nil {
			fmt.Fprintf(w, " → %s\n", sentence(l.Err))
			continue
		}
		fmt.Fprintf(w, " → %d likes, %d dislikes as of %s, from %s\n", l.Shown.Likes, l.Shown.Dislikes, l.AsOf, l.Source)
	}
}

func span(from, to time.Duration) string {
	return fmt.Sprintf("%10.6f–%10.6f", from.Seconds(), to.Seconds())
}
