package storage

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// R7, R26: each pair of old and new reaction changes the likes and dislikes by the expected amounts.
func TestTransitionOfEachPair(t *testing.T) {
	t.Parallel()
	cases := []struct {
		previous, desired Reaction
		want              Tally
	}{
		{None, None, Tally{}},
		{None, Like, Tally{Likes: 1}},
		{None, Dislike, Tally{Dislikes: 1}},
		{Like, None, Tally{Likes: -1}},
		{Like, Like, Tally{}},
		{Like, Dislike, Tally{Likes: -1, Dislikes: 1}},
		{Dislike, None, Tally{Dislikes: -1}},
		{Dislike, Like, Tally{Likes: 1, Dislikes: -1}},
		{Dislike, Dislike, Tally{}},
	}
	for _, c := range cases {
		t.Run(fmt.Sprintf("%s to %s", c.previous, c.desired), func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, Transition(c.previous, c.desired))
		})
	}
}
