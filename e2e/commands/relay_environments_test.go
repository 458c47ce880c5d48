//go:build environments

package commands

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R27: kcat uses librdkafka.
func TestKafkaRecordsAreReadByKcatAndKafkaJS(t *testing.T) {
	t.Parallel()
	node := startNodeForChanges(t, storagetest.EmptyURL(t))
	to, _ := newKafkaTopic(t)
	broker, topic, _ := strings.Cut(strings.TrimPrefix(to, "kafka://"), "/")

	user := strings.Repeat("anna", 50) // the producer compresses a batch only if the batch shrinks
	requireLike(t, node, "cat", user)

	ctx, cancel := context.WithTimeout(t.Context(), wait.Timeout)
	defer cancel()

	relayWhile(t, node.ops, to, func() {
		for _, consumer := range []*exec.Cmd{
			exec.CommandContext(ctx, "kcat", "-C", "-c1", "-b", broker, "-t", topic),
			exec.CommandContext(ctx, "node", "../environments/example/kafka.mjs", broker, topic),
		} {
			output, err := consumer.CombinedOutput()
			require.NoError(t, err, "%s", output)
			require.Contains(t, string(output), user)
		}
	})
}
