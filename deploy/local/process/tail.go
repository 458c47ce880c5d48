package process

import (
	"fmt"
	"io"
	"os"
)

// tailBytes is enough for about twenty lines of a log.
const tailBytes = 4096

// Tail returns the end of a log file, for use in an error message.
// If Tail cannot read the file, it returns the reason instead.
func Tail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	defer f.Close()

	_, _ = f.Seek(-tailBytes, io.SeekEnd) // fails for a shorter file, which is then read from its start
	text, err := io.ReadAll(io.LimitReader(f, tailBytes))
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	return string(text)
}
