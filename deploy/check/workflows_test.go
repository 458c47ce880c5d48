package check

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// workflow is as much of a workflow, or of an action, as is looked at.
type workflow struct {
	Jobs map[string]struct{ Steps []step }
	Runs struct{ Steps []step }
}

type step struct{ Uses, Run string }

// steps returns those of all workflows and actions, by file.
func steps(t *testing.T) map[string][]step {
	t.Helper()
	found := map[string][]step{}
	for _, pattern := range []string{"../../.github/workflows/*.yml", "../../.github/actions/*/action.yml"} {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			var w workflow
			require.NoError(t, yaml.Unmarshal(text, &w), file)
			found[file] = w.Runs.Steps
			for _, job := range w.Jobs {
				found[file] = append(found[file], job.Steps...)
			}
		}
	}
	return found
}

// A tag can be moved to other code; a commit cannot.
func TestActionsAreNamedByCommit(t *testing.T) {
	t.Parallel()
	commit := regexp.MustCompile(`^[a-z-]+/[a-z-]+@[0-9a-f]{40}$`)
	for file, steps := range steps(t) {
		for _, step := range steps {
			if local, ok := strings.CutPrefix(step.Uses, "./"); ok {
				require.FileExists(t, filepath.Join("../..", local, "action.yml"), file)
			} else if step.Uses != "" {
				require.Regexp(t, commit, step.Uses, file)
			}
		}
	}
}

func TestTheProgramIsFetchedInOnePlaceAndChecked(t *testing.T) {
	t.Parallel()
	var fetching []string
	for file, steps := range steps(t) {
		for _, step := range steps {
			if strings.Contains(step.Run, "curl") {
				fetching = append(fetching, file)
				require.Contains(t, step.Run, "sha256sum --check --strict")
			}
		}
	}
	require.Equal(t, []string{"../../.github/actions/cockroach/action.yml"}, fetching)
}

// What is run outside is what is deployed.
func TestOneVersionOfCockroachDB(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../.github/workflows/cockroach.yml")
	require.NoError(t, err)
	match := regexp.MustCompile(`VERSION: \$\{\{ inputs\.version \|\| '(v[0-9]+\.[0-9]+\.[0-9]+)' \}\}`).FindSubmatch(text)
	require.NotNil(t, match)
	image := "cockroachdb/cockroach:" + string(match[1])
	for _, service := range append(named(project(t), "roach-"), project(t).Services["init"]) {
		require.Equal(t, image, service.Image, service.Name)
	}
	for _, folder := range []string{"regions/eu", "prepare"} {
		for name, pod := range build(t, folder).pods() {
			if strings.HasPrefix(name, "cockroachdb") {
				require.Equal(t, image, pod.Spec.Containers[0].Image, name)
			}
		}
	}
}

// Keys are made beside what is deployed.
func TestKeysGetIntoNoCommitAndNoImage(t *testing.T) {
	t.Parallel()
	for file, patterns := range map[string][]string{
		"../../.gitignore":                   {"*.key", "*.pem"},
		"../compose/.gitignore":              {".env", "secrets/"},
		"../compose/Dockerfile.dockerignore": {"**/*.key", "**/*.pem", "**/.env", "deploy/compose/secrets"},
	} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Subset(t, strings.Split(string(text), "\n"), patterns, file)
	}
}
