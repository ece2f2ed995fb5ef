package budget

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A larger size never has a lower class.
func TestClassesAreInOrder(t *testing.T) {
	t.Parallel()
	last := uint8(0)
	for n := range 1 << 20 {
		class := ClassOf(n)
		if class < last || n > 0 && class == 0 {
			t.Fatalf("%d bytes are of class %d, fewer of %d", n, class, last)
		}
		last = class
	}
	if got := ClassOf(1<<32 - 1); got != numClasses-1 {
		t.Errorf("4 GiB are of class %d, want %d", got, numClasses-1)
	}
}

// In this model test, the totals and the ranking of a ledger must match its accounts.
func TestLedgerMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		type use struct {
			kind        Kind
			own, shared int
		}
		var (
			l        Ledger
			accounts [8]Account
			model    [8]use
		)
		size := rapid.SampledFrom([]int{0, 1, 100, 101, 5000, 1 << 20})
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				id := rapid.Uint32Range(0, 7).Draw(t, "id")
				u := use{Kind(rapid.IntRange(0, 1).Draw(t, "kind")), size.Draw(t, "own"), size.Draw(t, "shared")}
				model[id] = u
				l.Set(&accounts[id], id, u.kind, u.own, u.shared)
			},
			"remove": func(t *rapid.T) {
				id := rapid.Uint32Range(0, 7).Draw(t, "id")
				model[id] = use{}
				l.Remove(&accounts[id])
			},
			"": func(t *rapid.T) {
				var own [numKinds]int64
				var top [numKinds]int32
				var ids []uint32
				for id, u := range model {
					class, a := ClassOf(u.own+u.shared), &accounts[id]
					own[u.kind] += int64(u.own)
					top[u.kind] = max(top[u.kind], int32(class))
					if class > 0 {
						ids = append(ids, uint32(id))
					}
					if class == 0 && *a != (Account{}) || class > 0 && l.classes[u.kind][class][a.index] != a {
						t.Fatalf("account %d is %+v, want it in class %d", id, *a, class)
					}
				}
				if got := slices.Sorted(slices.Values(l.IDs())); !slices.Equal(got, ids) || l.Len() != len(ids) {
					t.Fatalf("IDs() = %v and Len() = %d, want %v", got, l.Len(), ids)
				}
				l.Publish()
				if l.PublishedTotal() != own[Proven]+own[Unproven] || l.PublishedUnproven() != own[Unproven] {
					t.Fatalf("the total is %d, of which %d are unproven; want %v by kind", l.PublishedTotal(), l.PublishedUnproven(), own)
				}
				for kind := range numKinds {
					if l.PublishedTop(kind) != top[kind] || top[kind] > 0 && int32(accounts[l.Largest(kind)].Class()) != top[kind] {
						t.Fatalf("the top class of kind %d is %d, want %d and Largest in it", kind, l.PublishedTop(kind), top[kind])
					}
				}
			},
		})
	})
}

func TestSharedBufferCountsOnce(t *testing.T) {
	t.Parallel()
	var l Ledger
	s := &Shared{Size: 100}
	l.Hold(s)
	l.Hold(s)
	l.Release(s)
	if l.Total() != 100 {
		t.Errorf("Total() = %d while the buffer is held, want 100", l.Total())
	}
	l.Release(s)
	if l.Total() != 0 {
		t.Errorf("Total() = %d after the last release, want 0", l.Total())
	}
}
