package check

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestDocumentsHaveNoBrokenLinks(t *testing.T) {
	require.Empty(t, strings.Join(brokenLinks(t, os.DirFS("../..")), "\n"))
}

func TestDocumentsCheckFindsEachKindOfBrokenLink(t *testing.T) {
	files := fstest.MapFS{
		"a.md":     {Data: []byte("# A user's `id`\n[1](#a-users-id) [2](b) [3](https://example.com) `[4](code)`\n```sh\n# Comment\n```\n[5](#comment)")},
		"b/b.md":   {Data: []byte("[1](../a.md#a-users-id) [2](a.md) <img src=\"gone.svg\">\n[3]: gone")},
		"b/b.yaml": {Data: []byte("see: b.md, a.md#a-users-id and a.md#gone")},
	}
	want := []string{"a.md: #comment", "b/b.md: a.md", "b/b.md: gone.svg", "b/b.md: gone", "b/b.yaml: a.md#gone"}
	require.Equal(t, want, brokenLinks(t, files))
}

func TestDocumentsGuidesAreShortAndInTheIndex(t *testing.T) {
	deploy := os.DirFS("..")
	guides, err := fs.Glob(deploy, "docs/*.md")
	require.NoError(t, err)
	require.NotEmpty(t, guides)
	index := readText(t, deploy, "README.md")
	for _, guide := range guides {
		require.LessOrEqual(t, len(strings.Fields(readText(t, deploy, guide))), 1200, "words in %s", guide)
		require.Contains(t, index, "]("+guide+")")
	}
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
		case name == "deploy/check/documents_test.go": // has broken links on purpose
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
