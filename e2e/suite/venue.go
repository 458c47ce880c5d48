package suite

import (
	"context"

	"likewise/deploy/local/workload"
)

// venue is a world as the runner sees it.
type venue interface {
	// ready returns when every node is healthy.
	ready(ctx context.Context) error
	// admit prepares the clients of a run, and puts them and the world on its stage.
	admit(s *Stage, change func(*workload.Config)) error
	// judge settles what is unknown, and judges what the clients of a stage were
	// told. They have stopped.
	judge(ctx context.Context, s *Stage) (Verdict, error)
	// dir is the folder of its logs.
	dir() string
	close(ctx context.Context) error
}

// clients are the traffic around a scenario.
type clients interface {
	// Run makes traffic until ctx ends, and returns when every operation is over.
	Run(ctx context.Context) error
	// History is what happened so far. Its clock is that of a stage.
	History() *workload.History
	Stats() workload.Stats
}
