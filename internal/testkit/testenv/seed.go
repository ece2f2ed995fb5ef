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

// Seeds returns how many of n seeds a random test should try. The environment variable RAPID_CHECKS
// gives that number as a percentage, and is also the number of inputs that the library rapid tries.
// "make test" tries a quarter of the seeds. "make test-all" tries all seeds of the quick tests, and
// then a quarter with the race detector. It leaves out the remaining seeds of slow tests, as it
// leaves out tests that call [Repetition].
func Seeds(n int) uint64 {
	percent, err := strconv.Atoi(os.Getenv("RAPID_CHECKS"))
	if err != nil || percent < 1 {
		return uint64(n)
	}
	return uint64((n*percent + 99) / 100)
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
