package testenv

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// seedVariable is the environment variable from which the library rapid takes its seed, too.
const seedVariable = "RAPID_SEED"

// Seeds returns how many of n seeds a random test should try. "make test-all" tries a quarter of
// them, because it has tried all seeds of the quick tests before it runs them with the race
// detector. For a slow test, the remaining seeds are repetitions.
func Seeds(n int) uint64 {
	if os.Getenv(Variable) == All {
		n = (n + 3) / 4
	}
	return uint64(n)
}

// Seed returns the seed for a random test, and logs it. The seed is the value of the environment
// variable RAPID_SEED, or 1 if it is not set. The value 0 selects a new seed in each call.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(seedVariable), "1"), 0, 64)
	if err != nil {
		t.Fatalf("read %s: %v", seedVariable, err)
	}
	for seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("%s=%d", seedVariable, seed)
	return seed
}
