package fossil_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/centrifugal/fdelta"
	"pgregory.net/rapid"

	"gopush/internal/wire/fossil"
)

// checkPatch returns the patch from base to target, after checking that it can be applied.
func checkPatch(t interface{ Fatalf(string, ...any) }, base, target []byte, isUntrusted bool) []byte {
	o := fossil.Options{Text: utf8.Valid(target), Untrusted: isUntrusted}
	patch := fossil.Patch(base, target, o)
	if patch == nil {
		return nil
	}
	got, err := fdelta.Apply(base, patch)
	if err != nil || !bytes.Equal(got, target) || len(patch) >= len(target) || o.Text && !utf8.Valid(patch) {
		t.Fatalf("the patch %q turns %q into %q, %v; want a short and valid patch to %q", patch, base, got, err, target)
	}
	return patch
}

// The characters share their first or their last bytes, so that matches often end within one.
func TestPatchOfTextIsText(t *testing.T) {
	t.Parallel()
	characters := rapid.SampledFrom([]rune("aé©ж馬首🐎🐍😎"))
	rapid.Check(t, func(t *rapid.T) {
		base := rapid.SliceOfN(characters, 20, 600).Draw(t, "base")
		target := slices.Clone(base)
		for range rapid.IntRange(0, 5).Draw(t, "edits") {
			at := rapid.IntRange(0, len(target)-1).Draw(t, "at")
			target = slices.Replace(target, at, at+1, rapid.SliceOfN(characters, 0, 3).Draw(t, "new")...)
		}
		checkPatch(t, []byte(string(base)), []byte(string(target)), rapid.Bool().Draw(t, "untrusted"))
	})
}

func FuzzPatch(f *testing.F) {
	f.Add([]byte(strings.Repeat("žluťoučký ", 90)), []byte(strings.Repeat("žluťoučká ", 99)), true)
	f.Add([]byte(strings.Repeat("\xff\x00", 40)), []byte(strings.Repeat("\xff\x00", 50)), false)
	f.Add([]byte{}, []byte{}, true)
	f.Fuzz(func(t *testing.T, base, target []byte, isUntrusted bool) { checkPatch(t, base, target, isUntrusted) })
}

// document returns a JSON object with the given number of random fields.
func document(fields int) []byte {
	random := rand.New(rand.NewPCG(1, 2))
	text := []byte("{")
	for i := range fields {
		text = fmt.Appendf(text, `"field%d":"%x",`, i, random.Uint64())
	}
	return append(text[:len(text)-1], '}')
}

func TestPatchOfScatteredEditsIsSmall(t *testing.T) {
	t.Parallel()
	for _, fields := range []int{150, 20_000} {
		for _, isUntrusted := range []bool{false, true} {
			base := document(fields)
			target := base
			for i := 1; i < 10; i++ {
				name := fmt.Appendf(nil, `"field%d":"`, i*fields/10)
				target = bytes.Replace(target, name, append(name, "forty more bytes move all later fields.."...), 1)
			}
			if patch := checkPatch(t, base, target, isUntrusted); patch == nil || len(patch) > 800 {
				t.Errorf("%d fields, untrusted: %t: the patch for 360 new bytes has %d bytes", fields, isUntrusted, len(patch))
			}
		}
	}
}

func TestPatchOfOneEditEqualsThatOfTheLibrary(t *testing.T) {
	t.Parallel()
	base := document(150)
	target := bytes.Replace(base, []byte(`"field70":"`), []byte(`"field70":"new`), 1)
	if got, want := checkPatch(t, base, target, false), fdelta.Create(base, target); !bytes.Equal(got, want) {
		t.Errorf("Patch = %q, want %q", got, want)
	}
}

// In BenchmarkCraftedPatch, every other place of the target has the hash of all blocks of the base,
// because the differences leave both sums of the rolling hash unchanged.
func BenchmarkCraftedPatch(b *testing.B) {
	base, target := bytes.Repeat([]byte{100}, 64<<10), bytes.Repeat([]byte{101, 99, 99, 101}, 16<<10)
	for _, isUntrusted := range []bool{false, true} {
		b.Run(fmt.Sprint("untrusted=", isUntrusted), func(b *testing.B) {
			b.SetBytes(int64(len(target)))
			for b.Loop() {
				fossil.Patch(base, target, fossil.Options{Untrusted: isUntrusted})
			}
		})
	}
}

// A search of the whole base would find the halves that have changed places.
func TestUntrustedOrLargeTargetIsSearchedOnlyNearby(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fields               int
		isUntrusted, isFound bool
	}{{150, false, true}, {150, true, false}, {5000, false, false}} {
		base := document(c.fields)
		target := slices.Concat(base[len(base)/2:], base[:len(base)/2])
		patch := checkPatch(t, base, target, c.isUntrusted)
		if isFound := patch != nil && len(patch) < 100; isFound != c.isFound {
			t.Errorf("%+v: the patch has %d bytes", c, len(patch))
		}
	}
}

func TestPatchHasNoEmptyCommands(t *testing.T) {
	t.Parallel()
	// The payloads differ in their first character, and share only the last byte of their last one.
	middle := document(2)
	base, target := slices.Concat([]byte("a"), middle, []byte("é")), slices.Concat([]byte("b"), middle, []byte("©"))
	if patch := checkPatch(t, base, target, true); patch == nil || bytes.Contains(patch, []byte("0@")) {
		t.Errorf("Patch() = %q, want one match and no empty one", patch)
	}
}
