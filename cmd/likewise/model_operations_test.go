package main

import (
	"fmt"
	"maps"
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
	"clear one reaction": (*model).clearReaction,
	"clear by prefix":    (*model).clearPrefix,
	"clear unmatched":    (*model).clearUnmatched,
	"undo":               func(m *model) effect { return m.undoClears() },
	"undo for one user":  func(m *model) effect { return m.undoClears(m.user) },
	"merge users":        (*model).mergeUser,
	"merge videos":       (*model).mergeVideo,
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
	maps.DeleteFunc(m.cleared, func(p pair, _ reactions) bool { return m.isOfUser(p) })

	return func(p pair) reactions {
		if slices.Contains(m.mergedInto[m.user], p.user) {
			return reactions{storage.None, m.rows[p]}
		}
		return undoIf(m.isOfUser)(p)
	}
}

func (m *model) clearUser() effect {
	m.run("user", "clear", m.user)
	return m.recordClear(m.isOfUser)
}

func (m *model) clearReaction() effect {
	m.run("user", "clear", m.user, "--video", m.video)
	return m.recordClear(func(p pair) bool { return p == pair{m.video, m.user} })
}

func (m *model) clearPrefix() effect {
	m.run("clear", "prefix", m.user[:1], "--from=2000-01-01T00:00:00Z", "--until=2100-01-01T00:00:00Z", "--yes")
	return m.recordClear(func(p pair) bool { return p.user[0] == m.user[0] })
}

func (m *model) clearUnmatched() effect {
	m.run("clear", "unmatched", "--yes")
	return m.recordClear(func(p pair) bool { return p.video == "junk" })
}

// recordClear returns the effect of a clear. The effect also remembers the reactions that the clear may have removed.
func (m *model) recordClear(selected func(pair) bool) effect {
	return func(p pair) reactions {
		if !selected(p) {
			return nil
		}

		if m.stored[p] == storage.None && (m.clicks[p] != nil || m.rows[p] != storage.None) {
			m.cleared[p] = slices.Concat(m.cleared[p], m.clicks[p], reactions{m.rows[p]})
		}
		return reactions{storage.None}
	}
}

// undoClears undoes all clears, for all users or for one user.
func (m *model) undoClears(user ...string) effect {
	list, _ := m.run(append([]string{"clear", "list"}, user...)...)
	for line := range strings.Lines(list) {
		id, _, _ := strings.Cut(line, ":")
		m.run(append([]string{"clear", "undo", id}, user...)...)
	}

	cleared := maps.Clone(m.cleared)

	return func(p pair) reactions {
		switch {
		case cleared[p] == nil || m.states[p.video] == "delete" || user != nil && !m.isOfUser(p):
			return nil
		case time.Since(m.lastReacted[p]) > storage.MinTombstoneLifetime || slices.Contains(m.erased, p.user):
			return append(cleared[p], storage.None) // the clear may have expired, or an erasure may cover a merged id
		default:
			return cleared[p]
		}
	}
}

// mergeUser merges into the newest user, who was never erased. The old id stays in use for one more pass.
func (m *model) mergeUser() effect {
	m.user = m.users[1]
	newest := m.users[4]

	m.run("user", "merge", m.user, newest)
	m.mergedInto[newest] = append(m.mergedInto[m.user], m.user)

	return func(p pair) reactions { return m.move(p, pair{p.video, m.user}, pair{p.video, newest}) }
}

// mergeVideo merges into another video. It enables all videos first, because the new video must not be deleted.
func (m *model) mergeVideo() effect {
	target := m.videos[(slices.Index(m.videos, m.video)+1)%len(m.videos)]

	m.enableVideos()
	m.run("video", "merge", m.video, target)

	return func(p pair) reactions { return m.move(p, pair{m.video, p.user}, pair{target, p.user}) }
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

// importLines imports random reactions that are older than every click and erasure. The video junk does not match
// the node's pattern, so only an import can give it reactions.
func (m *model) importLines(flags string) effect {
	file := "video_id,user_id,reaction,created_at\n"
	accepted := map[pair]storage.Reaction{}

	for _, p := range append(m.shuffledPairs()[:30], pair{"junk", m.user}, pair{"junk", m.users[4]}) {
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
