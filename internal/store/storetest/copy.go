package storetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/transfer"
)

// Copyable opens the data in Config.Dir in each of the three ways. The tests close the stores.
type Copyable struct {
	Open       Open
	OpenSource func(Config) (store.Source, error)
	OpenTarget func(Config) (store.Target, error)
}

// RunCopy tests a round trip: it copies all kinds of data from a store of the first kind to one of
// the second kind, and from there to a new store of the first kind. The first copy is interrupted
// once. All three stores must then give the same answers through the contract, also to further
// writes.
func RunCopy(t *testing.T, first, second Copyable) {
	original := newFixture(t, first.Open, 0)
	original.fillForCopy()
	original.wantError("Close", original.s.Close(), nil)

	there, back := original.inNewDir(t), original.inNewDir(t)
	original.clock.advance(time.Minute)
	original.wantError("an interrupted copy", original.copyTo(there, first, second, 2), context.Canceled)
	there.s = second.Open(t, there.cfg)
	there.wantError("CheckFinished", transfer.CheckFinished(there.ctx, there.s), transfer.ErrUnfinished)
	there.wantError("Close", there.s.Close(), nil)
	there.wantError("a copy of the unfinished copy", there.copyTo(back, second, first, 0), transfer.ErrUnfinished)

	original.wantError("the copy", original.copyTo(there, first, second, 0), nil)
	there.wantError("the copy back", there.copyTo(back, second, first, 0), nil)
	there.wantError("the same copy again", there.copyTo(back, second, first, 0), nil)

	all := []*fixture{original, there, back}
	for i, kind := range []Copyable{first, second, first} {
		all[i].s = kind.Open(t, all[i].cfg)
		defer all[i].s.Close()
		all[i].wantError("CheckFinished", transfer.CheckFinished(all[i].ctx, all[i].s), nil)
	}
	original.wantEveryFieldUsed()
	wantSameData(t, "after the copy", all)
	for _, f := range all {
		f.writeAfterCopy()
	}
	wantSameData(t, "after further writes", all)
	original.clock.advance(2 * time.Hour)
	for _, f := range all {
		f.mustAppend(f.limitedEntry("long", longKey+1, longKey/4))
	}
	wantSameData(t, "after messages have expired", all)

	there.putItems(newItem("other data", 1))
	for _, f := range all {
		f.wantError("Close", f.s.Close(), nil)
	}
	original.wantError("a copy to a store with other data", original.copyTo(there, first, second, 0), transfer.ErrNotEmpty)
}

// inNewDir returns a fixture with the same clock and no open store.
func (f *fixture) inNewDir(t *testing.T) *fixture {
	other := *f
	other.cfg.Dir, other.s = t.TempDir(), nil
	return &other
}

// copyTo copies the data of f. If maxBatches is not 0, it cancels the copy after that many batches.
func (f *fixture) copyTo(target *fixture, fromKind, toKind Copyable, maxBatches int) error {
	from, err := fromKind.OpenSource(f.cfg)
	if err != nil {
		return err
	}
	to, err := toKind.OpenTarget(target.cfg)
	if err != nil {
		return errors.Join(err, from.Close())
	}
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	batches := 0
	_, err = transfer.Copy(ctx, from, to, transfer.Config{Now: f.clock.Now, Progress: func(_ transfer.Phase, counts transfer.Counts) {
		if counts != (transfer.Counts{}) {
			batches++
			if batches == maxBatches {
				cancel()
			}
		}
	}})
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	return errors.Join(err, from.Close(), to.Close())
}

// longKey is the number of messages of the key "long", which does not fit into one batch.
const longKey = 3000

var (
	copiedKeys = []string{"k", "long", "large", "meta", "}odd {key}*", "deleted", "expired", "only a group", "idem", "stream", "versions", "unknown"}
	copiedSets = []string{testSet, "}odd\x00\xff", "large set"}
)

// fillForCopy stores every kind of data. Add the data of a new part of the contract here, and read
// it in describeData.
func (f *fixture) fillForCopy() {
	long := f.chain("long", 0, longKey-1, 3*time.Hour)
	for i := range long {
		if i%3 != 0 { // Most messages expire before older ones.
			long[i].Expires = f.clock.Now().Add(time.Hour)
		}
	}
	large := f.chain("large", 0, 5, time.Hour)
	for i := range large {
		large[i].Payload, large[i].Expires = []byte(strings.Repeat(fmt.Sprint(i), 500<<10)), message.Never
	}
	large[5].Payload = nil
	for _, entries := range [][]store.Entry{
		long, large, f.chain("k", 0, 6, time.Hour), f.chainWithMeta("meta"), f.chain("}odd {key}*", 0, 1, time.Hour),
		f.chain("deleted", 0, 1, time.Hour), f.chain("expired", 0, 1, time.Second),
		{f.idemEntry("a", "idem", 0, -1), f.idemEntry("b", "idem", 1, 0)},
		{f.streamPart(0, message.StreamBegin), f.streamPart(1, message.StreamNext)},
	} {
		f.mustAppend(entries...)
	}
	f.fillGroupsForCopy()
	f.fillVersionsForCopy()
	f.mustDelete("deleted")
	f.mustDelete("idem", idOf(0))
	f.mustDelete("k", idOf(0), idOf(2), idOf(6))
	f.mustDelete("long", idOf(5), idOf(longKey-2))

	f.putToken("k", 1, time.Hour)
	f.putToken("k", 2, time.Second)
	f.putToken("unknown", 1, time.Hour)
	items := []store.Item{
		newItem("", 0), newItem("a", 7), f.expiringItem("b", time.Hour), f.expiringItem("expired", time.Second),
		newItem(strings.Repeat("long name", 200), 1),
		{Set: copiedSets[1], Name: "\x00"},
	}
	for i := range 300 {
		items = append(items, store.Item{Set: "large set", Name: fmt.Sprint(i), Value: []byte{byte(i)}})
	}
	f.putItems(items...)
	f.wantError("SetIDLimit", f.s.SetIDLimit(f.ctx, "a", idOf(1_000_000)), nil)
}

func (f *fixture) fillGroupsForCopy() {
	f.mustCreateGroup("only a group", "", 0, true)
	f.mustCreateGroup("k", "h", message.LastID, false)
	_, err := f.s.CreateConsumer(f.ctx, "k", "h", "idle")
	f.wantError("CreateConsumer", err, nil)
	for _, key := range []string{"k", "long", "expired"} {
		f.mustCreateGroup(key, "g", 0, false)
		for _, r := range []message.GroupRead{{Consumer: "c", Count: 2}, {Consumer: "\x00\xff"}} {
			r.Key, r.Group = key, "g"
			_, err := f.s.ReadGroup(f.ctx, r)
			f.wantError("ReadGroup", err, nil)
		}
	}
	_, err = f.s.ReadPending(f.ctx, "k", "g", "c", 0, 0, 0)
	f.wantError("ReadPending", err, nil)
	n, err := f.s.Ack(f.ctx, "k", "g", idOf(3))
	f.wantCount("Ack", n, err, 1)
}

func (f *fixture) mustDelete(key string, ids ...int64) {
	_, err := f.s.Delete(f.ctx, key, ids...)
	f.wantError("Delete", err, nil)
}

// streamPart returns message n of the key "stream".
func (f *fixture) streamPart(n int, kind message.StreamKind) store.Entry {
	e := f.entry("stream", n, n-1, 0)
	e.Expires, e.Meta = message.Never, &message.Meta{Stream: message.StreamMark{Kind: kind, Before: e.Prev, State: fmt.Sprint("state ", n)}}
	if kind == message.StreamBegin {
		e.Payload = nil
	}
	return e
}

// limitedEntry returns message n of key, which leaves the key at most limit messages.
func (f *fixture) limitedEntry(key string, n, limit int) store.Entry {
	e := f.entry(key, n, n-1, 3*time.Hour)
	e.MaxStored = limit
	return e
}

// writeAfterCopy makes writes that depend on what a store keeps beside the visible data.
func (f *fixture) writeAfterCopy() {
	f.t.Helper()
	f.wantResults([]store.Entry{f.idemEntry("a", "idem", 2, 1)}, "0")
	f.wantResults([]store.Entry{f.idemEntry("b", "idem", 2, 1)}, "1")
	f.wantResults([]store.Entry{f.idemEntry("c", "idem", 2, 1), f.idemEntry("a", "k", 7, 6)}, "", "")
	f.wantResults([]store.Entry{f.entry("deleted", 2, -1, time.Hour)}, "order")
	f.wantErrors(f.s.Append(f.ctx, []store.Entry{f.entry("stream", 2, 1, time.Hour)}), message.ErrStream)
	f.mustAppend(f.entry("deleted", 2, 1, time.Hour), f.limitedEntry("long", longKey, longKey-10), f.streamPart(2, message.StreamNext))
	f.mustAppend(f.named("versions", len(copiedVersions)+2, "abcd")...)
	f.wantDelivered("h", "idle", 0, 7)
	n, err := f.s.Ack(f.ctx, "long", "g", idOf(5), idOf(longKey-1))
	f.wantCount("Ack", n, err, 2)
}

// wantEveryFieldUsed fails if a record has a field that fillForCopy never sets. A copy could lose
// such a field unnoticed.
func (f *fixture) wantEveryFieldUsed() {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[store.Info]()) {
		if !slices.ContainsFunc(copiedKeys, func(key string) bool { return !reflect.ValueOf(f.info(key)).FieldByIndex(field.Index).IsZero() }) {
			f.t.Errorf("no key of fillForCopy has Info.%s; add one, so that the test shows that the field is copied", field.Name)
		}
	}
}

// wantSameData checks that all stores answer as the first one does.
func wantSameData(t *testing.T, when string, all []*fixture) {
	t.Helper()
	want := all[0].describeData()
	for n, f := range all[1:] {
		got := f.describeData()
		for i := range want { // The last line differs from all others, so the loop ends in time.
			if got[i] != want[i] {
				t.Fatalf("%s, copy %d has\n%.300s\nwant\n%.300s", when, n+1, got[i], want[i])
			}
		}
	}
}

// describeData returns a line for each object that the contract can read.
func (f *fixture) describeData() (lines []string) {
	add := func(values ...any) { lines = append(lines, fmt.Sprintf("%+v", values)) }
	add(f.s.IDLimit(f.ctx))
	add(f.keys(100))
	for _, key := range copiedKeys {
		messages, info := f.readAll(key), f.info(key)
		// The two fields may count expired messages, but the key "k" has none at first.
		if key != "k" || len(messages) == 0 {
			info.First, info.Length = 0, 0
		}
		add(key, info)
		for _, m := range messages {
			add(m.Key, m.ID, m.Prev, m.GID, m.Form, m.Expires.UnixMilli(), string(m.Meta.Encode(nil)), string(m.Payload))
		}
		for n := range byte(3) {
			lifetime, expires, found, err := f.s.Token(f.ctx, key, tokenHash(n))
			add(key, lifetime, expires.UnixMilli(), found, err)
		}
		if info.Exists {
			f.describeGroups(key, add)
		}
	}
	f.describeVersions(add)
	for _, set := range copiedSets {
		items, err := f.s.ListItems(f.ctx, set, "", "", 0)
		add(set, err)
		for _, it := range items {
			add(it.Name, it.Version, it.Value, it.ExpiresMilli())
		}
	}
	return append(lines, "the end")
}

func (f *fixture) describeGroups(key string, add func(...any)) {
	for _, g := range f.groups(key) {
		add(key, g)
		consumers, err := f.s.Consumers(f.ctx, key, g.Name)
		f.wantError("Consumers", err, nil)
		for _, c := range consumers {
			add(c.Name, c.Pending, c.Seen.UnixMilli())
		}
		pending, err := f.s.PendingRange(f.ctx, key, g.Name, message.PendingFilter{To: math.MaxInt64, Count: 2 * longKey})
		f.wantError("PendingRange", err, nil)
		for _, p := range pending { // Redis may report the time of a delivery a little too late.
			add(p.ID, p.Consumer, p.Count, p.Delivered.Round(10*time.Second).Unix())
		}
	}
}
