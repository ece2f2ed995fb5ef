package kernel

import (
	"math"
	"math/rand/v2"
	"time"
)

// Between returns a random time from low to high. Each order of magnitude is equally likely.
func Between(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), rand.Float64()))
}

// OneIn returns true with a probability of 1/n.
func OneIn(n int) bool { return rand.IntN(n) == 0 }

// Pick returns one of the choices at random. Repeat a choice to make it more likely.
func Pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }
