package storetest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/store"
)

// RunAgreement applies the same random operations to the keys and groups of two stores, and checks
// that both return the same results.
func RunAgreement(t *testing.T, one, other Open) {
	rapid.Check(t, func(rt *rapid.T) {
		c := &fakeClock{now: startTime}
		x := &agreement{id: message.IDAt(c.Now()), clock: func() time.Time { return c.Now().Local() }}
		for i, open := range []Open{one, other} {
			s := open(t, Config{Dir: t.TempDir(), MaxStoredPerKey: 6, Now: x.clock})
			defer s.Close()
			s.SetMaxGroupsPerKey(3)
			x.stores[i] = s
		}
		x.setUp(rt)
		rt.Repeat(map[string]func(*rapid.T){
			"":                         x.check,
			"advance clock":            func(rt *rapid.T) { c.advance(time.Duration(rapid.IntRange(1, 5).Draw(rt, "seconds")) * time.Second) },
			"append":                   x.append,
			"remove":                   x.remove,
			"create or set group":      x.createOrSetGroup,
			"read":                     x.read,
			"read pending":             x.readPending,
			"acknowledge":              x.ack,
			"claim":                    x.claim,
			"auto claim":               x.autoClaim,
			"remove group or consumer": x.removeGroupOrConsumer,
			"new consumer":             x.createConsumer,
		})
	})
}

// agreement is the state of one run of RunAgreement.
type agreement struct {
	stores [2]Store
	clock  func() time.Time
	id     int64 // last ID that was assigned
	steps  int
}

// setUp creates a key with messages, and a group that has read some of these messages. Without
// them, most random steps would have no effect.
func (x *agreement) setUp(rt *rapid.T) {
	ctx, last := context.Background(), int64(0)
	var entries []store.Entry
	for range 5 {
		x.id += message.IDStep
		entries = append(entries, store.Entry{Key: "k", ID: x.id, Prev: last, Expires: message.Never, Payload: []byte("0123456789")})
		last = x.id
	}
	x.compare(rt, "Append", func(s Store) (any, error) { return nil, errors.Join(s.Append(ctx, entries)...) })
	x.compare(rt, "CreateGroup", func(s Store) (any, error) { return nil, s.CreateGroup(ctx, "k", "g", 0, false) })
	x.compare(rt, "ReadGroup", func(s Store) (any, error) {
		return s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "a", Count: 4})
	})
}

// compare runs the given call on both stores, and fails the test if the results differ.
func (x *agreement) compare(rt *rapid.T, label string, call func(s Store) (any, error)) {
	rt.Helper()
	var results [2]string
	for i, s := range x.stores {
		result, err := call(s)
		var sentinel error
		for _, e := range []error{message.ErrNoKey, message.ErrNoGroup, message.ErrGroupExists, message.ErrTooManyGroups} {
			if errors.Is(err, e) {
				sentinel = e
			}
		}
		if err != nil && sentinel == nil {
			rt.Fatalf("%s: %v", label, err)
		}
		if v := reflect.ValueOf(result); sentinel != nil || v.Kind() == reflect.Slice && v.Len() == 0 {
			result = nil
		}
		results[i] = fmt.Sprintf("%+v, %v", result, sentinel)
	}
	if results[0] != results[1] {
		rt.Fatalf("%s:\none   = %s\nother = %s", label, results[0], results[1])
	}
}

func drawString(rt *rapid.T, label string, of ...string) string {
	return rapid.SampledFrom(of).Draw(rt, label)
}

func drawAgreementKey(rt *rapid.T) string { return drawString(rt, "key", "k", "l") }
func drawGroup(rt *rapid.T) string        { return drawString(rt, "group", "g", "g\x00", "h", "i") }
func drawConsumer(rt *rapid.T) string     { return drawString(rt, "consumer", "a", "b", "c", "d") }

// drawID returns a random message ID: a recently assigned ID, or the next unused ID.
func (x *agreement) drawID(rt *rapid.T) int64 {
	return max(0, x.id-int64(rapid.IntRange(-1, 20).Draw(rt, "back"))*message.IDStep)
}

func (x *agreement) drawIDs(rt *rapid.T) (ids []int64) {
	for range rapid.IntRange(1, 6).Draw(rt, "IDs") {
		ids = append(ids, x.drawID(rt))
	}
	return ids
}

func (x *agreement) append(rt *rapid.T) {
	key, trim := drawAgreementKey(rt), message.Trim{}
	switch rapid.IntRange(0, 9).Draw(rt, "trim") {
	case 0:
		trim.Keep = rapid.IntRange(-1, 4).Draw(rt, "keep")
	case 1:
		trim.MinID = x.drawID(rt)
	}
	var entries []store.Entry
	info, err := x.stores[0].Info(context.Background(), key)
	if err != nil {
		rt.Fatalf("Info: %v", err)
	}
	for range rapid.IntRange(1, 4).Draw(rt, "entries") {
		x.id += message.IDStep
		m := message.Message{Key: key, ID: x.id, Prev: info.Last, Expires: message.Never, Payload: []byte("0123456789")}
		entries = append(entries, store.Entry{Message: m, Trim: trim})
		info.Last = x.id
	}
	x.compare(rt, "Append", func(s Store) (any, error) {
		return nil, errors.Join(s.Append(context.Background(), entries)...)
	})
}

func (x *agreement) remove(rt *rapid.T) {
	key, ids := drawAgreementKey(rt), x.drawIDs(rt)
	if rapid.IntRange(0, 5).Draw(rt, "all") == 0 {
		ids = nil
	}
	x.compare(rt, "Delete", func(s Store) (any, error) { return s.Delete(context.Background(), key, ids...) })
}

func (x *agreement) createOrSetGroup(rt *rapid.T) {
	key, group, last := drawAgreementKey(rt), drawGroup(rt), x.drawID(rt)
	last = rapid.SampledFrom([]int64{0, last, message.LastID}).Draw(rt, "last")
	create, move := rapid.Bool().Draw(rt, "create"), rapid.IntRange(0, 3).Draw(rt, "move") == 0
	x.compare(rt, "CreateGroup or SetGroup", func(s Store) (any, error) {
		if move {
			return nil, s.SetGroup(context.Background(), key, group, last)
		}
		return nil, s.CreateGroup(context.Background(), key, group, last, create)
	})
}

func (x *agreement) read(rt *rapid.T) {
	q := message.GroupRead{Key: drawAgreementKey(rt), Group: drawGroup(rt), Consumer: drawConsumer(rt)}
	q.Count, q.MaxBytes = rapid.IntRange(0, 4).Draw(rt, "count"), rapid.IntRange(0, 35).Draw(rt, "bytes")
	q.NoAck = rapid.IntRange(0, 4).Draw(rt, "no ack") == 0
	x.compare(rt, "ReadGroup", func(s Store) (any, error) { return s.ReadGroup(context.Background(), q) })
}

func (x *agreement) readPending(rt *rapid.T) {
	key, group, consumer, after := drawAgreementKey(rt), drawGroup(rt), drawConsumer(rt), x.drawID(rt)
	count, maxBytes := rapid.IntRange(0, 4).Draw(rt, "count"), rapid.IntRange(0, 35).Draw(rt, "bytes")
	x.compare(rt, "ReadPending", func(s Store) (any, error) {
		return s.ReadPending(context.Background(), key, group, consumer, after, count, maxBytes)
	})
}

func (x *agreement) ack(rt *rapid.T) {
	key, group, ids := drawAgreementKey(rt), drawGroup(rt), x.drawIDs(rt)
	x.compare(rt, "Ack", func(s Store) (any, error) { return s.Ack(context.Background(), key, group, ids...) })
}

func (x *agreement) drawClaim(rt *rapid.T) message.PendingClaim {
	return message.PendingClaim{
		Key: drawAgreementKey(rt), Group: drawGroup(rt), Consumer: drawConsumer(rt),
		MinIdle:   time.Duration(rapid.IntRange(0, 4).Draw(rt, "idle")) * time.Second,
		Delivered: rapid.SampledFrom([]time.Time{{}, x.clock().Add(-2 * time.Second)}).Draw(rt, "delivered"),
		Count:     int64(rapid.IntRange(-1, 2).Draw(rt, "count")),
		JustID:    rapid.Bool().Draw(rt, "just id"), Force: rapid.Bool().Draw(rt, "force"),
		MaxBytes: rapid.IntRange(0, 35).Draw(rt, "bytes"),
	}
}

func (x *agreement) claim(rt *rapid.T) {
	c, ids := x.drawClaim(rt), x.drawIDs(rt)
	if rapid.IntRange(0, 4).Draw(rt, "last") == 0 {
		c.Last = x.drawID(rt)
	}
	x.compare(rt, "ClaimPending", func(s Store) (any, error) { return s.ClaimPending(context.Background(), c, ids) })
}

func (x *agreement) autoClaim(rt *rapid.T) {
	c, from, count := x.drawClaim(rt), x.drawID(rt), rapid.IntRange(1, 4).Draw(rt, "at most")
	x.compare(rt, "AutoClaim", func(s Store) (any, error) {
		claimed, gone, next, err := s.AutoClaim(context.Background(), c, from, count)
		return fmt.Sprint(claimed, gone, next), err
	})
}

func (x *agreement) removeGroupOrConsumer(rt *rapid.T) {
	key, group, consumer := drawAgreementKey(rt), drawGroup(rt), drawConsumer(rt)
	all := rapid.IntRange(0, 2).Draw(rt, "group") == 0
	x.compare(rt, "DestroyGroup or DeleteConsumer", func(s Store) (any, error) {
		if all {
			return s.DestroyGroup(context.Background(), key, group)
		}
		return s.DeleteConsumer(context.Background(), key, group, consumer)
	})
}

func (x *agreement) createConsumer(rt *rapid.T) {
	key, group, consumer := drawAgreementKey(rt), drawGroup(rt), drawConsumer(rt)
	x.compare(rt, "CreateConsumer", func(s Store) (any, error) {
		return s.CreateConsumer(context.Background(), key, group, consumer)
	})
}

// check compares all visible state after every third step. That is enough, because differences
// persist, and a check costs much more than a step.
func (x *agreement) check(rt *rapid.T) {
	x.steps++
	if x.steps%3 != 0 {
		return
	}
	ctx := context.Background()
	for _, key := range []string{"k", "l"} {
		x.compare(rt, "Info", func(s Store) (any, error) { return s.Info(ctx, key) })
		x.compare(rt, "GroupsOf", func(s Store) (any, error) { return s.GroupsOf(ctx, key) })
		for _, group := range []string{"g", "g\x00", "h", "i"} {
			x.compare(rt, "Consumers", func(s Store) (any, error) { return s.Consumers(ctx, key, group) })
			x.compare(rt, "Pending", func(s Store) (any, error) { return s.Pending(ctx, key, group) })
			x.compare(rt, "PendingRange", func(s Store) (any, error) {
				return s.PendingRange(ctx, key, group, message.PendingFilter{To: x.id + 100, Count: 100})
			})
		}
	}
	x.compare(rt, "Keys", func(s Store) (any, error) {
		return (&fixture{t: rt, ctx: ctx, s: s}).keys(10), nil
	})
}
