package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// effect returns the reactions that an operation may have given to a pair, or nil if the operation must not change
// the pair. The model calls it after the writers have stopped.
type effect func(pair) reactions

// operations holds the operations that the model runs beside its writers.
var operations = map[string]func(*model) effect{
	"erase by API":       (*model).eraseByAPI,
	"erase by command":   (*model).eraseByCommand,
	"clear":              (*model).clearUser,
	"merge":              (*model).mergeUser,
	"import":             func(m *model) effect { return m.importLines("") },
	"import --overwrite": func(m *model) effect { return m.importLines("--overwrite") },
	"disable":            func(m *model) effect { return m.setState("disable") },
	"delete":             (*model).deleteVideo,
	"enable":             (*model).enableVideos,
	"count sync":         func(m *model) effect { return m.setCounting("sync") },
	"count async":        func(m *model) effect { return m.setCounting("async") },
	"export":             (*model).startCopy,
}

func noEffect(pair) reactions { return nil }

// undoIf returns the effect that undoes the reactions of the selected pairs.
func undoIf(selected func(pair) bool) effect {
	return func(p pair) reactions {
		if selected(p) {
			return reactions{storage.None}
		}
		return nil
	}
}

func (m *model) isOfUser(p pair) bool { return p.user == m.user }

func (m *model) eraseByAPI() effect {
	_, err := m.call(m.user, &likewisev1.EraseMeRequest{})
	require.NoError(m.t, err)

	return m.recordErasure()
}

func (m *model) eraseByCommand() effect {
	m.run("user", "erase", m.user)
	return m.recordErasure()
}

// recordErasure returns the effect of an erasure. An id that was merged into the user keeps the reactions that it made
// after the merge. The model knows no times, so it allows both results for such an id.
func (m *model) recordErasure() effect {
	m.erased = slices.Concat(m.erased, m.mergedInto[m.user], []string{m.user})

	return func(p pair) reactions {
		if slices.Contains(m.mergedInto[m.user], p.user) {
			return reactions{storage.None, m.rows[p]}
		}
		return undoIf(m.isOfUser)(p)
	}
}

func (m *model) clearUser() effect {
	m.run("user", "clear", m.user, "--backup", filepath.Join(m.t.TempDir(), "backup"))
	return undoIf(m.isOfUser)
}

// mergeUser merges into the newest user, who was never erased. The old id stays in use for one more pass.
func (m *model) mergeUser() effect {
	m.user = m.users[1]
	newest := m.users[4]

	m.run("user", "merge", m.user, newest)
	m.mergedInto[newest] = append(m.mergedInto[m.user], m.user)

	return func(p pair) reactions { return m.move(p, pair{p.video, m.user}, pair{p.video, newest}) }
}

// move is the effect on p of moving a reaction. The source keeps its reaction only if the target has none.
func (m *model) move(p, source, target pair) reactions {
	switch {
	case p == target:
		return m.insert(p, append(m.clicks[source], m.rows[source])...)
	case p == source && m.clicks[target] != nil:
		return reactions{storage.None, m.rows[p]}
	case p == source && m.stored[target] != storage.None:
		return reactions{storage.None}
	default:
		return nil
	}
}

// insert is the effect of a write that loses against any stored row, including a tombstone.
func (m *model) insert(p pair, candidates ...storage.Reaction) reactions {
	_, hasRow := m.rows[p]

	switch {
	case !hasRow:
		return candidates
	case time.Since(m.lastReacted[p]) > storage.MinTombstoneLifetime: // the sweeper may have deleted the tombstone
		return append(candidates, m.rows[p])
	default:
		return nil
	}
}

// importLines imports random reactions that are older than every click and erasure.
func (m *model) importLines(flags string) effect {
	file := "video_id,user_id,reaction,created_at\n"
	accepted := map[pair]storage.Reaction{}

	for _, p := range m.shuffledPairs()[:30] {
		reaction := storage.Reaction(m.random.IntN(3))
		file += fmt.Sprintf("%s,%s,%s,2020-01-01\n", p.video, p.user, reaction)

		if m.states[p.video] != "delete" && !slices.Contains(m.erased, p.user) {
			accepted[p] = reaction
		}
	}

	status, _, stderr := importFile(m.t, m.url, file, flags)
	require.LessOrEqual(m.t, status, cli.StatusRefused, stderr) // the import rejects the lines of deleted videos

	return func(p pair) reactions {
		reaction, ok := accepted[p]

		switch {
		case !ok:
			return nil
		case flags == "":
			return m.insert(p, reaction)
		default:
			return reactions{reaction}
		}
	}
}

func (m *model) setState(command string) effect {
	m.run("video", command, m.video)
	m.states[m.video] = command

	return noEffect
}

// deleteVideo also waits for the clean-up.
func (m *model) deleteVideo() effect {
	m.setState("delete")
	m.awaitNoRows("reactions WHERE reaction <> 0 AND video_id = $1", m.video)

	return undoIf(func(p pair) bool { return p.video == m.video })
}

// enableVideos enables all videos, so that most videos stay active in a long run.
func (m *model) enableVideos() effect {
	for video := range m.states {
		m.run("video", "enable", video)
	}
	clear(m.states)

	return noEffect
}

func (m *model) setCounting(mode string) effect {
	m.run("topology", "counting", mode)
	return noEffect
}

// startCopy replaces the copy by a new export.
func (m *model) startCopy() effect {
	stdout, stderr := m.run("export")
	_, m.cursor, _ = strings.Cut(strings.TrimSpace(stderr), "cursor: ")
	m.copied = map[pair]storage.Reaction{}

	for _, line := range strings.Fields(stdout)[1:] {
		fields := strings.Split(line, ",")
		if fields[0] != "" { // a line without a user holds a video's state
			m.copied[pair{fields[1], fields[0]}] = storage.Reaction(likewisev1.Reaction_value[fields[2]] - 1)
		}
	}

	return noEffect
}
