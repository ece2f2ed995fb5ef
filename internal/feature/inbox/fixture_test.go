package inbox

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/notices"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/webpush"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// fixture is a running Service with a store and a clock.
type fixture struct {
	store.Backend
	t         *testing.T
	memory    *memory.Store
	service   *Service
	positions *positions.Service

	elapsed     atomic.Int64
	isFull      atomic.Bool
	beforeWrite atomic.Pointer[func()] // called once, before the next write of marks
}

const testKeep = 160 * time.Hour

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t}
	f.memory = memory.New(memory.Config{Now: f.now})
	t.Cleanup(func() { f.memory.Close() })
	f.Backend = f.memory
	f.service = newService(f, f.now, &f.isFull, positions.Limits{Keep: testKeep, MaxDevices: 3, MaxKeys: 4})
	f.positions = f.service.cfg.Positions
	var wg sync.WaitGroup
	wg.Go(func() { f.positions.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return f
}

func newService(s store.Backend, now func() time.Time, isFull *atomic.Bool, limits positions.Limits) *Service {
	nodes := peers.Single{Name: "n1"}
	p := positions.New(positions.Config{
		Nodes: nodes, Store: s, StoreTimeout: time.Minute, Now: now, Quota: fakeQuota{isFull},
		Limits:  func() positions.Limits { return limits },
		Devices: newDevices(s),
	})
	return New(Config{
		Nodes: nodes, Positions: p, Store: s, Messages: s, Now: now, StoreTimeout: time.Minute,
		Notices: notices.New(nodes, nil), MaxStored: func(string) int { return 0 },
	})
}

// newDevices returns a service that records removals from keys, as it does after gopush init.
func newDevices(s store.Items) *devices.Service {
	// Only a key can be invalid.
	webPush, _ := webpush.New(webpush.Config{Contact: "mailto:a@example.com"})
	settings := func() devices.Settings { return devices.Settings{} }
	return devices.New(devices.Config{WebPush: webPush, Store: s, StoreTimeout: time.Minute, Settings: settings})
}

func (f *fixture) now() time.Time { return time.Unix(1_800_000_000, f.elapsed.Load()) }

// advance writes the waiting positions, and then moves the clock.
func (f *fixture) advance(d time.Duration) {
	f.t.Helper()
	if err := f.positions.Sync(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	f.elapsed.Add(int64(d))
}

func (f *fixture) PutItems(ctx context.Context, items []store.Item) error {
	if len(items) > 0 && items[len(items)-1].Set == "inbox:k" {
		if hook := f.beforeWrite.Swap(nil); hook != nil {
			(*hook)()
		}
	}
	return f.Backend.PutItems(ctx, items)
}

// push stores a message for each sender. The IDs of a key's messages are 1, 2, 3 and so on.
func (f *fixture) push(key string, lifetime time.Duration, senders ...string) {
	f.t.Helper()
	for _, sender := range senders {
		info, _ := f.Info(f.t.Context(), key)
		m := message.Message{Key: key, ID: info.Last + 1, Prev: info.Last, Expires: f.now().Add(lifetime), Payload: []byte("x")}
		if sender != "" {
			m.Meta = &message.Meta{Sender: &message.Sender{User: sender}}
		}
		if err := f.memory.Append(f.t.Context(), []store.Entry{{Message: m, MaxStored: -1}})[0]; err != nil {
			f.t.Fatal(err)
		}
	}
}

func device(user, name string) message.Holder { return message.Holder{User: user, Device: name} }

func (f *fixture) expectPosition(key string, h message.Holder, want int64) {
	f.t.Helper()
	if got, err := f.positions.Position(f.t.Context(), grant.ForBackend(key), h); got != want || err != nil {
		f.t.Fatalf("Position(%q, %+v) = %d, %v; want %d", key, h, got, err, want)
	}
}

func (f *fixture) expectAck(h message.Holder, id, want int64, unread int) {
	f.t.Helper()
	got, err := f.service.Acknowledge(f.t.Context(), positions.Ack{Grant: grant.ForBackend("k"), Holder: h, ID: id})
	if got.Acknowledged != want || got.Unread != unread || err != nil {
		f.t.Fatalf("Acknowledge(%+v, %d) = %+v, %v; want the position %d and %d unread", h, id, got, err, want, unread)
	}
}

// expectList reads the receipts of key in pages of two. Each is written as
// USER/DEVICE=POSITION+UNREAD.
func (f *fixture) expectList(key, want string) {
	f.t.Helper()
	var got []string
	for q := (positions.Query{Key: key, Limit: 2}); ; {
		receipts, next, err := f.service.List(f.t.Context(), q)
		if err != nil {
			f.t.Fatal(err)
		}
		for _, r := range receipts {
			got = append(got, fmt.Sprintf("%s/%s=%d+%d", r.User, r.Device, r.Acknowledged, r.Unread))
		}
		q.After = next
		if q.After == "" {
			break
		}
	}
	if text := strings.Join(got, " "); text != want {
		f.t.Fatalf("the receipts of %q are %q, want %q", key, text, want)
	}
}

// fakeQuota refuses everything while isFull is set.
type fakeQuota struct{ isFull *atomic.Bool }

func (q fakeQuota) Check(quota.Owner, quota.Kind) error {
	if q.isFull.Load() {
		return quota.ErrReserve
	}
	return nil
}

func (fakeQuota) Charge(quota.Owner, ...quota.Object) {}
