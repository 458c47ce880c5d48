package check

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDocumentsHaveNoBrokenLinks(t *testing.T) {
	require.Empty(t, strings.Join(brokenLinks(t, os.DirFS("../..")), "\n"))
}

// brokenLinks checks the relative links in Markdown files, and the names of Markdown files in code and configuration.
func brokenLinks(t *testing.T, root fs.FS) (broken []string) {
	t.Helper()
	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	link := regexp.MustCompile(`(?m)(?:\]\(|(?:src|srcset|href)="|^\[[^]]+\]: )([^\s)"]+)`)
	mention := regexp.MustCompile(`([\w./:-]*\w\.md\b(?:#[\w-]+)?)`)
	require.NoError(t, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		var matches [][]string
		folders := []string{path.Dir(name)}
		switch {
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules"}, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) == ".md":
			matches = link.FindAllStringSubmatch(code.ReplaceAllString(readText(t, root, name), ""), -1)
		case slices.Contains([]string{".go", ".yaml", ".yml", ".json", ".html", ".cfg", ".conf"}, path.Ext(name)):
			matches = mention.FindAllStringSubmatch(readText(t, root, name), -1)
			folders = append(folders, ".", "deploy/docs")
		}
		for _, match := range matches {
			target := match[1]
			if strings.HasPrefix(target, "#") {
				target = entry.Name() + target
			}
			existsIn := func(folder string) bool { return targetExists(t, root, path.Join(folder, target)) }
			if !strings.Contains(target, ":") && !slices.ContainsFunc(folders, existsIn) {
				broken = append(broken, name+": "+match[1])
			}
		}
		return nil
	}))
	return broken
}

// targetExists reports whether target names a file, a folder, or a heading by the anchor that GitHub gives it.
func targetExists(t *testing.T, root fs.FS, target string) bool {
	t.Helper()
	name, anchor, hasAnchor := strings.Cut(target, "#")
	if _, err := fs.Stat(root, name); err != nil || !hasAnchor {
		return err == nil
	}
	punctuation := regexp.MustCompile(`[^\pL\pN_ -]`)
	blockOrHeading := regexp.MustCompile("(?ms)```.*?```|^#+ ([^\n]+)")
	return slices.ContainsFunc(blockOrHeading.FindAllStringSubmatch(readText(t, root, name), -1), func(match []string) bool {
		return anchor == strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-")
	})
}

func readText(t *testing.T, root fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(root, name)
	require.NoError(t, err)
	return string(text)
}
