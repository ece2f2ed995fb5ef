package storetest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/store"
)

func epochTests() map[string]func(*testing.T, Open) {
	tests := map[string]func(*testing.T, *fixture, store.Shared){
		"epoch/number and floor":               testEpochNumberAndLowerBound,
		"epoch/limits only in the current one": testEpochGuardsLimits,
		"epoch/after data loss":                testEpochAfterDataLoss,
		"epoch/begins while limits rise":       testEpochWhileLimitsRise,
		"epoch/begun concurrently":             testEpochBegunConcurrently,
		"owner/one at a time":                  testOneOwnerPerKey,
		"owner/generations":                    testOwnerGenerations,
		"owner/competing claims":               testOwnerCompetingClaims,
		"owner/claim returns info":             testOwnerClaimReturnsInfo,
		"owner/outlives the key":               testOwnerOutlivesKey,
		"owner/appends":                        testOwnerCheckedByAppend,
		"owner/locks out a whole key":          testOwnerLocksOutWholeKey,
		"owner/checked before duplicates":      testOwnerCheckedBeforeDuplicates,
		"owner/large appends":                  testOwnerLargeAppends,
		"epoch/of a closed store":              testEpochAfterClose,
		"append/after any message":             testAppendAnyPrev,
		"batches":                              testBatchesAgree,
	}
	all := map[string]func(*testing.T, Open){}
	for name, test := range tests {
		all[name] = func(t *testing.T, open Open) {
			f := newFixture(t, open, 0)
			e, ok := f.s.(store.Shared)
			if !ok {
				t.Skip("nodes do not share this store")
			}
			test(t, f, e)
		}
	}
	return all
}

func (f *fixture) wantEpoch(label string, got store.Epoch, err error, number, lowerBound int64) {
	f.t.Helper()
	if want := (store.Epoch{Number: number, LowerBound: lowerBound}); err != nil || got != want {
		f.t.Fatalf("%s = %+v, %v, want %+v", label, got, err, want)
	}
}

func testEpochNumberAndLowerBound(_ *testing.T, f *fixture, s store.Shared) {
	e, err := s.SetLimitIn(f.ctx, 0, "a", idOf(1))
	f.wantEpoch("SetLimitIn before there is an epoch", e, err, 0, 0)
	e, err = s.BeginEpoch(f.ctx, 0)
	f.wantEpoch("the first BeginEpoch", e, err, 1, idOf(1))
	e, err = s.BeginEpoch(f.ctx, 0)
	f.wantEpoch("BeginEpoch by a node that knows no epoch", e, err, 2, idOf(1))
	e, err = s.SetLimitIn(f.ctx, 2, "b", idOf(5))
	f.wantEpoch("SetLimitIn", e, err, 2, idOf(1))
	e, err = s.SetLimitIn(f.ctx, 2, "c", idOf(3))
	f.wantEpoch("SetLimitIn", e, err, 2, idOf(1))
	e, err = s.BeginEpoch(f.ctx, 2)
	f.wantEpoch("BeginEpoch", e, err, 3, idOf(5))
	e, err = s.BeginEpoch(f.ctx, 7)
	f.wantEpoch("BeginEpoch by a node that knows a later epoch", e, err, 8, idOf(5))
	f.wantLimit(idOf(5))
}

func testEpochGuardsLimits(t *testing.T, f *fixture, s store.Shared) {
	for range 3 {
		if _, err := s.BeginEpoch(f.ctx, 0); err != nil {
			t.Fatalf("BeginEpoch: %v", err)
		}
	}
	for _, c := range []struct {
		epoch       int64
		node        string
		limit, want int64
	}{
		{3, "a", idOf(100), idOf(100)},
		{3, "a", idOf(50), idOf(100)},
		{3, "b", idOf(170), idOf(170)},
		{2, "b", idOf(200), idOf(170)},
		{0, "new", idOf(200), idOf(170)},
		{3, "a", idOf(180), idOf(180)},
	} {
		e, err := s.SetLimitIn(f.ctx, c.epoch, c.node, c.limit)
		f.wantEpoch(fmt.Sprintf("SetLimitIn(%d, %q, %d)", c.epoch, c.node, c.limit), e, err, 3, 0)
		f.wantLimit(c.want)
	}
}

// testEpochAfterDataLoss checks the case that a node passes an epoch number that the store has
// lost. The store may have lost the owners of keys too, so it must begin a new epoch. The lower
// bound of the IDs in that epoch must be at least the node's ID limit.
func testEpochAfterDataLoss(t *testing.T, f *fixture, s store.Shared) {
	if _, err := s.BeginEpoch(f.ctx, 3); err != nil {
		t.Fatalf("BeginEpoch: %v", err)
	}
	e, err := s.SetLimitIn(f.ctx, 4, "a", idOf(100))
	f.wantEpoch("SetLimitIn", e, err, 4, 0)
	e, err = s.SetLimitIn(f.ctx, 6, "b", idOf(50))
	f.wantEpoch("SetLimitIn in a lost epoch", e, err, 7, idOf(100))
	e, err = s.SetLimitIn(f.ctx, 4, "a", idOf(200))
	f.wantEpoch("SetLimitIn in an earlier epoch", e, err, 7, idOf(100))
	f.wantLimit(idOf(100))
	e, err = s.SetLimitIn(f.ctx, 7, "a", idOf(150))
	f.wantEpoch("SetLimitIn", e, err, 7, idOf(100))
	e, err = s.SetLimitIn(f.ctx, 9, "b", idOf(300))
	f.wantEpoch("SetLimitIn by the node with the highest limit", e, err, 10, idOf(300))
	e, err = s.BeginEpoch(f.ctx, 9)
	f.wantEpoch("BeginEpoch", e, err, 11, idOf(300))
}

// testEpochWhileLimitsRise begins epochs while nodes raise their ID limits. The lower bound of each
// epoch must be at least as high as every limit that was set in the previous epoch.
func testEpochWhileLimitsRise(t *testing.T, f *fixture, s store.Shared) {
	const nodes, epochs = 8, 20
	highest := make([][epochs + 2]int64, nodes) // highest limit that was set, by node and epoch
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for n := range nodes {
		wg.Go(func() {
			epoch, limit := int64(0), int64(n)
			for {
				select {
				case <-stop:
					return
				default:
				}
				limit += nodes
				e, err := s.SetLimitIn(f.ctx, epoch, fmt.Sprint(n), limit)
				if err != nil {
					t.Errorf("SetLimitIn: %v", err)
					return
				}
				if e.Number == epoch {
					highest[n][epoch] = limit
				}
				epoch = e.Number
			}
		})
	}
	floors := [epochs + 2]int64{}
	for known := range int64(epochs) {
		before, err := s.IDLimit(f.ctx)
		// Wait until the nodes have raised their ID limits in this epoch.
		for now := before; err == nil && now < before+nodes; {
			now, err = s.IDLimit(f.ctx)
		}
		e, err2 := s.BeginEpoch(f.ctx, known)
		err = errors.Join(err, err2)
		if err != nil || e.Number != known+1 {
			t.Errorf("BeginEpoch(%d) = %+v, %v", known, e, err)
			break
		}
		floors[e.Number] = e.LowerBound
	}
	close(stop)
	wg.Wait()
	moved := 0
	for number := int64(1); number <= epochs; number++ {
		for n := range nodes {
			if got := highest[n][number-1]; got > floors[number] {
				t.Errorf("node %d moved its limit to %d in epoch %d, the floor of the next is %d", n, got, number-1, floors[number])
			}
			if highest[n][number-1] > 0 {
				moved++
			}
		}
	}
	if moved < epochs {
		t.Errorf("limits were moved %d times in %d epochs", moved, epochs)
	}
}

// testEpochBegunConcurrently checks that concurrent calls of BeginEpoch begin different epochs.
func testEpochBegunConcurrently(t *testing.T, f *fixture, s store.Shared) {
	const nodes = 16
	numbers := make([]int64, nodes)
	var wg sync.WaitGroup
	for n := range nodes {
		wg.Go(func() {
			e, err := s.BeginEpoch(f.ctx, 0)
			if err != nil {
				t.Errorf("BeginEpoch: %v", err)
			}
			numbers[n] = e.Number
		})
	}
	wg.Wait()
	slices.Sort(numbers)
	for i, number := range numbers {
		if number != int64(i+1) {
			t.Fatalf("epochs %v, want each once", numbers)
		}
	}
}

func testEpochAfterClose(t *testing.T, f *fixture, s store.Shared) {
	if err := f.s.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
	_, beginErr := s.BeginEpoch(f.ctx, 0)
	_, limitErr := s.SetLimitIn(f.ctx, 0, "a", idOf(1))
	_, ownErr := s.ClaimKey(f.ctx, "k", store.Owner{Name: "a", Epoch: 1})
	for i, err := range []error{beginErr, limitErr, ownErr} {
		if !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("call %d after Close = %v, want ErrUnavailable", i, err)
		}
	}
}

// wantClaim claims key for owner and checks the result. ownerEpoch is the epoch of the expected
// *OwnedError, or 0 if the claim must succeed.
func (f *fixture) wantClaim(s store.Shared, key, owner string, epoch, ownerEpoch int64) store.Info {
	f.t.Helper()
	info, err := s.ClaimKey(f.ctx, key, store.Owner{Name: owner, Epoch: epoch})
	f.wantOwnedError(fmt.Sprintf("ClaimKey of %q by %s in %d", key, owner, epoch), err, ownerEpoch)
	return info
}

// wantOwnedError checks that err is a *store.OwnedError with the given epoch, or nil if epoch is 0.
func (f *fixture) wantOwnedError(label string, err error, epoch int64) {
	f.t.Helper()
	var owned *store.OwnedError
	if epoch == 0 && err != nil || epoch != 0 && (!errors.As(err, &owned) || owned.Epoch != epoch || !errors.Is(err, store.ErrUnavailable)) {
		f.t.Fatalf("%s = %v, want it to be refused by the owner in epoch %d (0: not)", label, err, epoch)
	}
}

func testOneOwnerPerKey(_ *testing.T, f *fixture, s store.Shared) {
	f.wantClaim(s, "k", "a", 1, 0)
	f.wantClaim(s, "k", "a", 1, 0)
	f.wantClaim(s, "k", "b", 1, 1) // refused: another process owns the key in this epoch
	f.wantClaim(s, "l", "b", 1, 0)
	f.wantClaim(s, "k", "b", 2, 0)
	f.wantClaim(s, "k", "a", 1, 2) // refused: the owner's epoch is later
	// An earlier epoch is refused even if the owner itself makes the claim.
	f.wantClaim(s, "k", "b", 1, 2)
	f.wantClaim(s, "k", "a", 2, 2)
	f.wantClaim(s, "k", "b", 2, 0)
	f.wantClaim(s, "k", "b", 9, 0)
	f.wantClaim(s, "k", "bb", 9, 9)
	f.wantClaim(s, "k", "a", 10, 0) // epochs are compared as numbers, not as strings
	f.wantClaim(s, "k", "b", 9, 10)
	f.wantClaim(s, "k", "a", 1<<40, 0)
	f.wantClaim(s, "k", "a", 1<<40-1, 1<<40)
	f.wantClaim(s, "l", "a", 1, 1)
}

// testOwnerGenerations checks that after a process has claimed a key in a later generation, the
// store refuses that process's appends from earlier generations. Other keys are not affected.
func testOwnerGenerations(_ *testing.T, f *fixture, s store.Shared) {
	generation := func(n int64, entries ...store.Entry) []store.Entry {
		for i := range entries {
			entries[i].Owner = &store.Owner{Name: "a", Epoch: 3, Generation: n}
		}
		return entries
	}
	own := func(key string, n, ownerEpoch int64) {
		f.t.Helper()
		_, err := s.ClaimKey(f.ctx, key, store.Owner{Name: "a", Epoch: 3, Generation: n})
		f.wantOwnedError(fmt.Sprintf("ClaimKey of %q in generation %d", key, n), err, ownerEpoch)
	}
	own("k", 0, 0)
	own("l", 0, 0)
	// An append in a later generation does not change the owner's generation.
	f.wantAppend(generation(9, f.entry("k", 0, -1, time.Hour)), 0)
	f.wantAppend(generation(0, f.entry("k", 1, 0, time.Hour)), 0)
	own("k", 10, 0)
	f.wantAppend(generation(9, f.entry("k", 2, 1, time.Hour)), 3)
	own("k", 9, 3) // generations are compared as numbers, not as strings
	own("k", 10, 0)
	f.wantAppend(generation(10, f.entry("k", 2, 1, time.Hour)), 0)
	f.wantAppend(generation(11, f.entry("k", 3, 2, time.Hour)), 0)
	f.wantAppend(generation(0, f.entry("l", 0, -1, time.Hour)), 0)
	f.wantClaim(s, "k", "b", 3, 3)
	// A claim in a later epoch succeeds, whatever the owner's generation is.
	f.wantClaim(s, "k", "b", 4, 0)
	f.wantAppend(generation(99, f.entry("k", 4, 3, time.Hour)), 4)
	own("k", 99, 4)
	f.wantMessages("Range", f.readAll("k"), 0, 1, 2, 3)
}

// testOwnerCompetingClaims checks that exactly one of many concurrent claims in an epoch succeeds.
func testOwnerCompetingClaims(t *testing.T, f *fixture, s store.Shared) {
	const nodes = 8
	for epoch := int64(1); epoch <= 20; epoch++ {
		var wg sync.WaitGroup
		var mu sync.Mutex
		var owners []int
		for n := range nodes {
			wg.Go(func() {
				_, err := s.ClaimKey(f.ctx, "k", store.Owner{Name: fmt.Sprint(n), Epoch: epoch})
				if err == nil {
					mu.Lock()
					owners = append(owners, n)
					mu.Unlock()
				} else if !errors.As(err, new(*store.OwnedError)) {
					t.Errorf("ClaimKey: %v", err)
				}
			})
		}
		wg.Wait()
		if len(owners) != 1 {
			t.Fatalf("epoch %d: owners %v, want one", epoch, owners)
		}
	}
}

func testOwnerClaimReturnsInfo(t *testing.T, f *fixture, s store.Shared) {
	want := f.info("k")
	if got := f.wantClaim(s, "k", "a", 1, 0); got != want || got.Last != 0 || got.Since == 0 {
		t.Errorf("ClaimKey of a key without a record = %+v, want %+v", got, want)
	}
	if got := f.keys(10); len(got) > 0 {
		t.Errorf("Keys = %q: a claim must not create the key", got)
	}
	f.mustAppend(f.chain("k", 0, 6, time.Hour)...)
	if _, err := f.s.Trim(f.ctx, "k", 3, 0); err != nil {
		t.Fatalf("Trim: %v", err)
	}
	want = f.info("k")
	for _, epoch := range []int64{1, 1, 2} {
		if got := f.wantClaim(s, "k", "a", epoch, 0); got != want || got.First != idOf(4) || got.Last != idOf(6) || got.Length != 3 || !got.Exists {
			t.Errorf("ClaimKey = %+v, want %+v", got, want)
		}
	}
}

// testOwnerOutlivesKey checks that appending to a key, trimming it and deleting it do not change
// its owner.
func testOwnerOutlivesKey(t *testing.T, f *fixture, s store.Shared) {
	f.wantClaim(s, "k", "a", 2, 0)
	f.mustAppend(f.chain("k", 0, 2, time.Hour)...)
	f.wantClaim(s, "k", "a", 1, 2)
	n, err := f.s.Trim(f.ctx, "k", 1, 0)
	f.wantCount("Trim", n, err, 2)
	n, err = f.s.Delete(f.ctx, "k")
	f.wantCount("Delete", n, err, 1)
	f.wantClaim(s, "k", "b", 2, 2)
	f.mustCreateGroup("k", "g", 0, true)
	f.wantClaim(s, "k", "b", 2, 2)
	f.wantClaim(s, "k", "a", 2, 0)
	if got := f.info("k").Last; got != idOf(2) {
		t.Errorf("Last = %d, want %d", got, idOf(2))
	}
}

// withOwner sets the Owner of entries.
func withOwner(name string, epoch int64, entries ...store.Entry) []store.Entry {
	for i := range entries {
		entries[i].Owner = &store.Owner{Name: name, Epoch: epoch}
	}
	return entries
}

// wantAppend appends entries and checks that all are stored or, if ownerEpoch is not 0, that all
// fail with an *OwnedError of that epoch.
func (f *fixture) wantAppend(entries []store.Entry, ownerEpoch int64) {
	f.t.Helper()
	for i, err := range f.s.Append(f.ctx, entries) {
		e := &entries[i]
		f.wantOwnedError(fmt.Sprintf("Append of %d, entry %d of %q by %+v", e.ID, i, e.Key, *e.Owner), err, ownerEpoch)
	}
}

func testOwnerCheckedByAppend(_ *testing.T, f *fixture, s store.Shared) {
	// The append succeeds, because the key has no owner.
	f.wantAppend(withOwner("a", 1, f.entry("k", 0, -1, time.Hour)), 0)
	// The append did not make "a" the owner, so another process can claim the key.
	f.wantClaim(s, "k", "b", 1, 0)
	f.wantAppend(withOwner("a", 1, f.entry("k", 1, 0, time.Hour)), 1)
	f.wantAppend(withOwner("b", 1, f.entry("k", 1, 0, time.Hour)), 0)
	// An append in a later epoch succeeds, but does not change the owner.
	f.wantAppend(withOwner("a", 2, f.entry("k", 2, 1, time.Hour)), 0)
	f.wantAppend(withOwner("b", 1, f.entry("k", 3, 2, time.Hour)), 0)
	f.wantClaim(s, "k", "a", 10, 0)
	f.wantAppend(withOwner("b", 9, f.entry("k", 4, 3, time.Hour)), 10)
	f.wantAppend(withOwner("a", 9, f.entry("k", 4, 3, time.Hour)), 10)
	f.wantAppend(withOwner("b", 10, f.entry("k", 4, 3, time.Hour)), 10)
	f.mustAppend(f.entry("k", 4, 3, time.Hour)) // an entry without an Owner is not checked
	f.wantAppend(withOwner("a", 10, f.entry("k", 5, 4, time.Hour), f.entry("k", 6, 5, time.Hour)), 0)
	f.wantMessages("Range", f.readAll("k"), 0, 1, 2, 3, 4, 5, 6)
}

// testOwnerLocksOutWholeKey checks that Append refuses all entries of a key that another process
// owns, and stores the entries of the other keys in the same call.
func testOwnerLocksOutWholeKey(t *testing.T, f *fixture, s store.Shared) {
	f.wantClaim(s, "k", "b", 3, 0)
	f.wantClaim(s, "m", "a", 2, 0)
	entries := withOwner("a", 2,
		f.entry("j", 0, -1, time.Hour), f.entry("k", 0, -1, time.Hour), f.entry("l", 0, -1, time.Hour), f.entry("k", 1, 0, time.Hour),
		f.entry("j", 1, 0, time.Hour), f.entry("m", 0, -1, time.Hour), f.entry("k", 2, 1, time.Hour))
	for i, err := range f.s.Append(f.ctx, entries) {
		ownerEpoch := int64(0)
		if entries[i].Key == "k" {
			ownerEpoch = 3
		}
		f.wantOwnedError(fmt.Sprint("entry ", i), err, ownerEpoch)
	}
	f.wantMessages("Range of j", f.readAll("j"), 0, 1)
	f.wantMessages("Range of k", f.readAll("k"))
	f.wantMessages("Range of l", f.readAll("l"), 0)
	f.wantMessages("Range of m", f.readAll("m"), 0)
	if keys := f.keys(10); !slices.Equal(keys, []string{"j", "l", "m"}) {
		t.Errorf("Keys = %q: a refused entry must leave no record", keys)
	}
}

// testOwnerCheckedBeforeDuplicates checks that *OwnedError takes precedence over *DuplicateError
// and ErrOrder.
func testOwnerCheckedBeforeDuplicates(_ *testing.T, f *fixture, s store.Shared) {
	f.wantAppend(withOwner("a", 1, f.idemEntry("first", "k", 0, -1)), 0)
	f.wantClaim(s, "k", "b", 2, 0)
	f.wantAppend(withOwner("a", 1, f.idemEntry("first", "k", 1, 0), f.entry("k", 1, 0, time.Hour), f.idemEntry("new", "k", 2, 1)), 2)
	// This entry also has a wrong Prev.
	f.wantAppend(withOwner("a", 1, f.entry("k", 9, 8, time.Hour)), 2)
	f.wantResults(withOwner("b", 2, f.idemEntry("first", "k", 1, 0), f.idemEntry("new", "k", 2, 1)), "0", "order")
	f.wantResults(withOwner("b", 2, f.idemEntry("new", "k", 2, 0)), "")
	f.wantMessages("Range", f.readAll("k"), 0, 2)
}

// testOwnerLargeAppends checks ownership for calls that are larger than a store's internal batches.
func testOwnerLargeAppends(t *testing.T, f *fixture, s store.Shared) {
	const n = 700
	entries := f.chain("k", 0, n-1, time.Hour)
	for i := range entries {
		if i%3 == 0 {
			entries[i].IdemKey = fmt.Append(nil, i)
		}
	}
	f.wantClaim(s, "k", "b", 5, 0)
	f.wantAppend(withOwner("a", 4, entries...), 5)
	if got := f.read("k", 0, math.MaxInt64, false, 0, 0); len(got) > 0 {
		t.Errorf("%d refused entries are stored", len(got))
	}
	f.wantAppend(withOwner("b", 5, entries...), 0)
	f.wantEntries("Range", f.readAll("k"), entries)
	f.wantClaim(s, "k", "a", 6, 0)
	f.wantAppend(withOwner("b", 5, entries...), 6)
	results := []string{}
	for i := range entries {
		entries[i].ID, entries[i].Prev = entries[i].ID+n<<20, entries[i].Prev+n<<20
		if i%3 == 0 {
			results = append(results, fmt.Sprint(i))
		} else {
			results = append(results, "order")
		}
	}
	f.wantResults(withOwner("a", 6, entries...), results...)
}

// beginEpochAndClaim begins epoch 3 and makes "a" the owner of the key "e", if the store has
// epochs.
func (f *fixture) beginEpochAndClaim() {
	f.t.Helper()
	if s, ok := f.s.(store.Shared); ok {
		e, err := s.BeginEpoch(f.ctx, 2)
		f.wantEpoch("BeginEpoch", e, err, 3, idOf(100))
		f.wantClaim(s, "e", "a", 3, 0)
	}
}

// wantEpochAndClaim checks that the epoch and the claim of beginEpochAndClaim are still in effect.
func (f *fixture) wantEpochAndClaim() {
	f.t.Helper()
	if s, ok := f.s.(store.Shared); ok {
		e, err := s.SetLimitIn(f.ctx, 2, "a", idOf(200))
		f.wantEpoch("SetLimitIn in an earlier epoch", e, err, 3, idOf(100))
		f.wantClaim(s, "e", "b", 3, 3)
		f.wantAppend(withOwner("b", 3, f.entry("e", 0, -1, time.Hour)), 3)
		f.wantClaim(s, "e", "a", 3, 0)
	}
}
