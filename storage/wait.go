package storage

import (
	"context"
	"math/rand/v2"
	"time"
)

// sleepJitter sleeps for a random time between least and most, or until ctx ends. The jitter
// desynchronizes callers that started together.
func sleepJitter(ctx context.Context, least, most time.Duration) {
	Sleep(ctx, least+rand.N(max(most-least, 1))) //nolint:gosec // jitter
}

// Sleep waits for a duration. It returns false as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
