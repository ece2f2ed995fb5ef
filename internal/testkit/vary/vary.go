// Package vary makes a fuzz test do a fixed amount of fuzzing in every run of the tests.
//
// Without the flag -fuzz, the go command tries only the seeds of a fuzz test. With that flag, no
// two runs try the same inputs, so a run could fail by chance. This package derives further inputs
// from the seeds and from [testenv.Seed], so every run tries the same ones.
package vary

import (
	"flag"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"gopush/internal/testkit/testenv"
)

// Fuzz is like f.Fuzz, but also calls target with up to count variations of each seed; see
// [testenv.Seeds]. The target must return instead of calling t.Skip, which would end the
// variations.
func Fuzz(f *testing.F, count int, target any) {
	f.Helper()
	if flag.Lookup("test.fuzz").Value.String() != "" {
		f.Fuzz(target)
		return
	}

	rng, function := rand.New(rand.NewPCG(testenv.Seed(f), 0)), reflect.ValueOf(target)
	f.Fuzz(reflect.MakeFunc(function.Type(), func(seed []reflect.Value) []reflect.Value {
		t, input, hasEnded := seed[0].Interface().(*testing.T), seed, false
		defer func() {
			if !hasEnded || t.Failed() { // The first condition covers a panic.
				logInput(t, input[1:])
			}
		}()

		for range 1 + testenv.Seeds(count) {
			function.Call(input)
			if t.Failed() {
				break
			}
			input = slices.Concat(seed[:1], variationOf(rng, seed[1:]))
		}
		hasEnded = true
		return nil
	}).Interface())
}

func logInput(t *testing.T, input []reflect.Value) {
	for i, v := range input {
		t.Logf("argument %d is %#v", i+1, v.Interface())
	}
}

// variationOf returns a copy of the arguments with a few changes. Most variations have only one, so
// that they pass a parser's first checks.
func variationOf(rng *rand.Rand, seed []reflect.Value) []reflect.Value {
	input := slices.Clone(seed)
	for range 1 + rng.IntN(2)*rng.IntN(4) {
		i := rng.IntN(len(input))
		input[i] = change(rng, input[i])
	}
	return input
}

func change(rng *rand.Rand, v reflect.Value) reflect.Value {
	changed := reflect.New(v.Type()).Elem()
	switch {
	case v.CanInt():
		changed.SetInt(changeNumber(rng, v.Int()))
	case v.CanUint():
		changed.SetUint(uint64(changeNumber(rng, int64(v.Uint()))))
	case v.Kind() == reflect.Bool:
		changed.SetBool(!v.Bool())
	case v.Kind() == reflect.String:
		changed.SetString(string(changeBytes(rng, []byte(v.String()))))
	default:
		changed.SetBytes(changeBytes(rng, slices.Clone(v.Bytes())))
	}
	return changed
}

func changeNumber(rng *rand.Rand, n int64) int64 {
	choices := []int64{n - 1, n + 1, n + rng.Int64N(32), 0, -1, 1 << rng.IntN(63), math.MaxInt64, math.MinInt64}
	return choices[rng.IntN(len(choices))]
}

// changeBytes may modify b. The result has no spare capacity, so that slicing beyond its end
// panics.
func changeBytes(rng *rand.Rand, b []byte) []byte {
	if len(b) == 0 {
		return []byte{byte(rng.Uint32())}
	}

	start := rng.IntN(len(b))
	end := start + 1 + rng.IntN(min(len(b)-start, 16))
	switch rng.IntN(8) {
	case 0:
		b = b[:start]
	case 1:
		b = slices.Delete(b, start, end)
	case 2:
		b = slices.Insert(b, rng.IntN(len(b)+1), slices.Clone(b[start:end])...)
	case 3:
		b = append(b, byte(rng.Uint32()))
	case 4:
		for i := start; i < end; i++ {
			b[i] = 0xff // These bytes make a huge length, or a varint that does not end.
		}
	case 5:
		b[start] = byte(rng.Uint32())
	default:
		b[start] = byte(changeNumber(rng, int64(b[start])))
	}
	return slices.Clip(b)
}
