package storage

// Delta is the amount that a transition adds to the counts of its video.
type Delta struct{ Likes, Dislikes int64 }

// Transition returns the effect of one reaction change on the counts. No other code computes
// this effect. The delta is zero if and only if the reaction is unchanged.
func Transition(previous, desired Reaction) Delta {
	return contribution(desired).minus(contribution(previous))
}

// contribution returns the amount that one reaction adds to the counts. At most one counter gets it.
func contribution(r Reaction) Delta {
	switch r {
	case Like:
		return Delta{Likes: 1}
	case Dislike:
		return Delta{Dislikes: 1}
	default:
		return Delta{}
	}
}

// Plus returns the sum of two deltas.
func (d Delta) Plus(e Delta) Delta { return Delta{d.Likes + e.Likes, d.Dislikes + e.Dislikes} }

// Times returns the delta of n equal transitions.
func (d Delta) Times(n int64) Delta { return Delta{n * d.Likes, n * d.Dislikes} }

func (d Delta) minus(e Delta) Delta { return Delta{d.Likes - e.Likes, d.Dislikes - e.Dislikes} }

// subtracts reports whether d lowers a count. The counter shard of such a delta must already exist.
func (d Delta) subtracts() bool { return d.Likes < 0 || d.Dislikes < 0 }
