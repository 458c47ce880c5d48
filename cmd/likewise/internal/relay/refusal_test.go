package relay

import (
	"errors"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R27: the receiver always refuses an id that ends with "!". An id's first letter is its key, and a page has two events.
func TestRelaySetsAsideOnlyBadEvents(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		log            string
		outage         string // one character for each of the first POSTs: "-" is status 404
		received, dead string
	}{
		"last in its page":            {"a b! c d", "", "a c d", "b!"},
		"last in the log":             {"a b!", "", "a", ""},
		"several pages in a row":      {"a! b! c! d! e! f g", "", "f g", "a! b! c! d! e!"},
		"one key in a row":            {"a1! a2 a3! a4! b c", "", "b a2 c", "a1! a3! a4!"},
		"two keys in a row":           {"a1! a2! b1! b2! b3! c d", "", "c d", "a1! b1! a2! b2! b3!"},
		"outage behind a dead letter": {"a1! a2 b", "+++++----", "b a2", "a1!"},
		"long outage":                 {"a b c", "------------", "a b c", ""},
		"outage keeps a key's order":  {"a1 b1 a2 b2 c", "--", "c a1 b1 a2 b2", ""},
		"outage that returns":         {"a b c d", "---++------", "d a b c", ""},
		"one of two servers is down":  {"a b c d", "-+-+-+-+", "b a d c", ""},
		"outage behind a bad event":   {"a! b c", "------", "b c", "a!"},
		"outage after a confirmation": {"a! b c d", "++-------", "b c d", "a!"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.write(strings.Fields(tt.log)...)

			outage := strings.NewReader(tt.outage)
			f.reply = func(id string) error {
				state, _ := outage.ReadByte()
				if state == '-' || strings.HasSuffix(id, "!") {
					return statusError{errors.New("refused"), http.StatusNotFound}
				}
				return nil
			}

			for range 2 { // the restart must repeat nothing
				r := f.open(t, Position{})
				r.deadLetters = deadLetterFile(f.path + ".dead")
				require.NoError(t, f.run(t, r, 10*time.Second))
				require.Equal(t, strings.Fields(tt.received), f.received, name)
			}

			text, _ := os.ReadFile(f.path + ".dead") // a missing file is empty
			dead := regexp.MustCompile(`.*"id":"(.*?)".*\n`).ReplaceAllString(string(text), "$1 ")
			require.Equal(t, tt.dead, strings.TrimSpace(dead), name)
		})
	}
}

func TestRefusalExcludesStatusesAboutReceiver(t *testing.T) {
	t.Parallel()
	for _, status := range []int{401, 410, 429, 502, 503, 504} {
		require.False(t, isRefusal(statusError{status: status}), status)
	}
}

// One pass over the backlog takes longer than the backoff.
func TestRelayPausesAfterSlowRefusals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.write("a", "b", "c")

		posts := 0
		f.reply = func(string) error {
			posts++
			storage.Sleep(t.Context(), 25*time.Second)
			return statusError{errors.New("refused"), http.StatusInternalServerError}
		}

		r := f.open(t, Position{})
		r.deadLetters = deadLetterFile(f.path + ".dead")
		require.NoError(t, f.run(t, r, 75*time.Second+time.Millisecond))
		require.Equal(t, 3, posts)
	})
}
