package storetest

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/store"
)

// model is a minimal reference implementation of a store.
type model map[string]*modelKey

type modelKey struct {
	last, added int64
	messages    []message.Message // messages that were not removed, sorted by ID
}

// unexpired returns the newest unexpired messages of key. If maxStored is positive, it limits their
// number.
func (m model) unexpired(key string, now time.Time, maxStored int) []message.Message {
	unexpired := slices.DeleteFunc(slices.Clone(m.key(key).messages), func(m message.Message) bool { return !m.Expires.After(now) })
	if maxStored > 0 && len(unexpired) > maxStored {
		unexpired = unexpired[len(unexpired)-maxStored:]
	}
	return unexpired
}

func (m model) key(key string) *modelKey {
	if m[key] == nil {
		m[key] = &modelKey{}
	}
	return m[key]
}

// remove replaces the messages of key with the slice keep. It returns how many messages that
// removes, given the key's unexpired messages before the call.
func (m model) remove(key string, unexpired, keep []message.Message) int {
	m.key(key).messages = keep
	return len(unexpired) - len(keep)
}

// modelTest applies random operations to a store and to the model.
type modelTest struct {
	f     *fixture
	m     model
	limit int
	id    int64
}

// RunModel applies random operations to the stores that open returns, with and without
// MaxStoredPerKey, and compares the results with those of a simple model.
func RunModel(t *testing.T, open Open) {
	t.Run("model/random operations", func(t *testing.T) {
		t.Parallel()
		testAgainstModel(t, open)
	})
}

func testAgainstModel(t *testing.T, open Open) {
	rapid.Check(t, func(rt *rapid.T) {
		maxStored := rapid.SampledFrom([]int{0, 5}).Draw(rt, "cap")
		c := &fakeClock{now: startTime}
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		f := &fixture{t: rt, ctx: ctx, clock: c, cfg: Config{MaxStoredPerKey: maxStored, Now: c.Now, Dir: t.TempDir()}}
		f.s = open(t, f.cfg)
		defer f.s.Close()
		x := &modelTest{f: f, m: model{}, limit: maxStored, id: idOf(0)}
		rt.Repeat(map[string]func(*rapid.T){
			"":              x.check,
			"append":        x.append,
			"advance clock": func(rt *rapid.T) { c.advance(time.Duration(rapid.IntRange(1, 20).Draw(rt, "seconds")) * time.Second) },
			"delete":        x.delete,
			"trim":          x.trim,
			"range":         x.read,
		})
	})
}

func drawModelKey(rt *rapid.T) string {
	return rapid.SampledFrom([]string{"a", "b", "aa"}).Draw(rt, "key")
}

func (x *modelTest) unexpired(key string) []message.Message {
	return x.m.unexpired(key, x.f.clock.Now(), x.limit)
}

// append appends a few entries in one call, some of them with a wrong Prev.
func (x *modelTest) append(rt *rapid.T) {
	var entries []store.Entry
	var want []error
	refused := map[string]bool{}
	for range rapid.IntRange(1, 8).Draw(rt, "entries") {
		e, k := store.Entry{Key: drawModelKey(rt)}, (*modelKey)(nil)
		k = x.m.key(e.Key)
		x.id += message.IDStep
		e.ID, e.Prev = x.id, k.last
		e.Expires = x.f.clock.Now().Add(time.Duration(rapid.IntRange(1, 60).Draw(rt, "ttl")) * time.Second)
		e.Payload = rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(rt, "payload")
		wrong := rapid.IntRange(0, 9).Draw(rt, "wrong") == 0
		if wrong {
			e.Prev += message.IDStep
		}
		if wrong || refused[e.Key] {
			refused[e.Key] = true
			entries, want = append(entries, e), append(want, store.ErrOrder)
			continue
		}
		k.last = e.ID
		k.added++
		k.messages = append(k.messages, e.Message)
		entries, want = append(entries, e), append(want, nil)
	}
	x.f.wantErrors(x.f.s.Append(x.f.ctx, entries), want...)
	for _, e := range entries {
		x.m.key(e.Key).messages = x.unexpired(e.Key)
	}
}

func (x *modelTest) delete(rt *rapid.T) {
	key := drawModelKey(rt)
	unexpired := x.unexpired(key)
	keep, ids := []message.Message(nil), []int64{x.id + 1}
	for _, m := range unexpired {
		if rapid.Bool().Draw(rt, "delete") {
			ids = append(ids, m.ID)
		} else {
			keep = append(keep, m)
		}
	}
	if len(keep) == 0 {
		ids = nil
	}
	n, err := x.f.s.Delete(x.f.ctx, key, ids...)
	x.f.wantCount("Delete of "+key, n, err, x.m.remove(key, unexpired, keep))
}

func (x *modelTest) trim(rt *rapid.T) {
	key := drawModelKey(rt)
	unexpired := x.unexpired(key)
	n := rapid.IntRange(-1, len(unexpired)+1).Draw(rt, "keep")
	keep, minID := unexpired, int64(0)
	if len(unexpired) > 0 {
		minID = rapid.SampledFrom(unexpired).Draw(rt, "minID").ID - int64(rapid.IntRange(0, 1).Draw(rt, "off"))
	}
	keep = slices.DeleteFunc(slices.Clone(keep), func(m message.Message) bool { return m.ID < minID })
	if n >= 0 && len(keep) > n {
		keep = keep[len(keep)-n:]
	}
	got, err := x.f.s.Trim(x.f.ctx, key, n, minID)
	x.f.wantCount("Trim of "+key, got, err, x.m.remove(key, unexpired, keep))
}

func (x *modelTest) read(rt *rapid.T) {
	key := drawModelKey(rt)
	reverse, limit := rapid.Bool().Draw(rt, "reverse"), rapid.IntRange(0, 4).Draw(rt, "limit")
	from := rapid.Int64Range(idOf(0), x.id+1).Draw(rt, "from")
	to := rapid.Int64Range(from, x.id+1).Draw(rt, "to")
	want := slices.DeleteFunc(x.unexpired(key), func(m message.Message) bool { return m.ID < from || m.ID > to })
	if reverse {
		slices.Reverse(want)
	}
	if limit > 0 && len(want) > limit {
		want = want[:limit]
	}
	if got := x.f.read(key, from, to, reverse, limit, 0); !slices.EqualFunc(got, want, equalMessages) {
		rt.Fatalf("Range(%q, %d, %d, %v, %d) = %s, want %s", key, from, to, reverse, limit, formatNumbers(got), formatNumbers(want))
	}
}

// check compares all visible state of the store with the model.
func (x *modelTest) check(rt *rapid.T) {
	for _, key := range []string{"a", "b", "aa"} {
		want := x.unexpired(key)
		if got := x.f.read(key, 0, math.MaxInt64, false, 0, 0); !slices.EqualFunc(got, want, equalMessages) {
			rt.Fatalf("messages of %q = %s, want %s", key, formatNumbers(got), formatNumbers(want))
		}
		info, k := x.f.info(key), x.m.key(key)
		if info.Last != k.last || info.Added != k.added || info.Length < len(want) || x.limit > 0 && info.Length > x.limit {
			rt.Fatalf("Info(%q) = %+v, want last %d, added %d, length at least %d", key, info, k.last, k.added, len(want))
		}
		if len(want) > 0 && (info.First == 0 || info.First > want[0].ID) {
			rt.Fatalf("Info(%q).First = %d, want at most %d and not 0", key, info.First, want[0].ID)
		}
		if got := x.f.unexpiredInfo(key); got.Length != len(want) || got.Last != k.last || got.Added != k.added {
			rt.Fatalf("UnexpiredInfo(%q) = %+v, want last %d, added %d, length %d", key, got, k.last, k.added, len(want))
		}
	}
}
