package relay

import (
	"bufio"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

// deadLetterFile is the path of a file with the body of one refused event on each line.
//
// A crash can leave a torn line, or an event on two lines. Neither loses an event, because the relay's cursor passes
// an event only after the event's line is on disk.
type deadLetterFile string

// lockWrites waits until no other process changes the file. No process holds this lock during a POST.
func (f deadLetterFile) lockWrites() (*os.File, error) { return lockFile(string(f)+".lock", 0) }

// lockResend fails while another process sends the file's events.
func (f deadLetterFile) lockResend() (*os.File, error) {
	lock, err := lockFile(string(f)+".resend.lock", syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.New(`a running "likewise resend" uses the file: wait for that command, or stop it`)
	}
	return lock, err
}

// add appends text durably. It creates the file if necessary.
func (f deadLetterFile) add(text string) error {
	lock, err := f.lockWrites()
	if err != nil {
		return err
	}
	defer lock.Close()

	file, err := os.OpenFile(string(f), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("want a regular file")
	}

	last := []byte{'\n'}
	_, _ = file.ReadAt(last, info.Size()-1) // fails if the file is empty
	if last[0] != '\n' {
		text = "\n" + text // ends a torn line
	}

	_, err = file.WriteString(text)
	return errors.Join(err, file.Chmod(0o600), file.Sync(), syncParent(string(f)))
}

// remove deletes the given lines atomically, and returns the other lines.
func (f deadLetterFile) remove(unwanted map[string]bool) ([]string, error) {
	lock, err := f.lockWrites()
	if err != nil {
		return nil, err
	}
	defer lock.Close()

	data, err := os.ReadFile(string(f))
	if err != nil {
		return nil, err
	}

	lines := slices.Collect(strings.Lines(string(data)))
	lines = slices.DeleteFunc(lines, func(line string) bool { return unwanted[line] })

	return lines, replaceFile(string(f), []byte(strings.Join(lines, "")))
}

// archive moves the events to another file, so that no event from before a stream.reset arrives after the reset.
// It first waits for a running resend.
func (f deadLetterFile) archive(ctx context.Context, reset Event, log *zap.Logger) error {
	return retry(ctx, log, "emptying --dead-letter-file before stream.reset", func() error {
		lock, err := f.lockResend()
		if err != nil {
			return err
		}
		defer lock.Close()

		if f.count() > 0 {
			archive := string(f) + ".before-" + reset.ID
			if err := os.Rename(string(f), archive); err != nil {
				return err
			}
			log.Warn("moved the dead letters from before stream.reset to another file", zap.String("file", archive))
		}

		return f.add("")
	})
}

// count returns the number of lines. A missing file has none.
func (f deadLetterFile) count() (lines float64) {
	file, err := os.Open(string(f))
	if err != nil {
		return 0
	}
	defer file.Close()

	for scanner := bufio.NewScanner(file); scanner.Scan(); {
		lines++
	}
	return lines
}

func (f deadLetterFile) metric() prometheus.GaugeFunc {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_relay_dead_letters",
		Help: "Events in the dead-letter file. Above zero, correct the receiver and run likewise resend.",
	}, f.count)
}
