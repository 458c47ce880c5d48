package storage

// Tally is a sum of likes and dislikes, or the difference between two sums.
type Tally struct {
	Likes    int64 `json:"likes"`
	Dislikes int64 `json:"dislikes"`
}

// Transition returns the effect of one reaction change on the counts. No other code computes
// this effect. The delta is zero if and only if the reaction is unchanged.
func Transition(previous, desired Reaction) Tally {
	return desired.Tally().Minus(previous.Tally())
}

// Tally returns what one reaction adds to a video's counts: one like, one dislike, or nothing.
func (r Reaction) Tally() Tally {
	switch r {
	case Like:
		return Tally{Likes: 1}
	case Dislike:
		return Tally{Dislikes: 1}
	default:
		return Tally{}
	}
}

// Plus returns the sum of two deltas.
func (d Tally) Plus(e Tally) Tally { return Tally{d.Likes + e.Likes, d.Dislikes + e.Dislikes} }

// Times multiplies the likes and the dislikes by n.
func (d Tally) Times(n int64) Tally { return Tally{n * d.Likes, n * d.Dislikes} }

// Minus returns the difference of two tallies.
func (d Tally) Minus(e Tally) Tally { return Tally{d.Likes - e.Likes, d.Dislikes - e.Dislikes} }

// Subtracts reports whether d lowers likes or dislikes. Such a change needs an existing counter
// shard, because a new shard would start below zero.
func (d Tally) Subtracts() bool { return d.Likes < 0 || d.Dislikes < 0 }
