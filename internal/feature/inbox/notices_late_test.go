package inbox

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notices"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// silentStore stores the marks of the key "k", but reports an unknown outcome.
type silentStore struct{ store.Backend }

func (s silentStore) PutItems(ctx context.Context, items []store.Item) error {
	err := s.Backend.PutItems(ctx, items)
	if len(items) > 0 && items[len(items)-1].Set == "inbox:k" {
		return store.ErrUnknown
	}
	return err
}

func TestInterruptedChangeIsAnnounced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.memory = memory.New(memory.Config{Now: f.now})
		f.Backend = f.memory
		defer f.Close()
		f.push("k", time.Hour, "", "", "")
		s := newService(silentStore{f.Backend}, f.now, new(atomic.Bool), positions.Limits{Keep: testKeep, MaxDevices: 3, MaxKeys: 4})
		sent := make(chan message.ReadMarker, 1)
		s.OnRead(func(_ context.Context, m message.ReadMarker) { sent <- m })
		go s.cfg.Positions.Run(t.Context())
		go s.Run(t.Context())

		change := Change{Mark: "read"}
		change.IDs = append(change.IDs, 2)
		if _, err := s.Change(t.Context(), grant.ForBackend("k"), message.Holder{User: "ada"}, change); err == nil {
			t.Fatal("the change succeeded although the store did not confirm it")
		}
		select {
		case m := <-sent:
			if m.Unread != 2 || !strings.Contains(m.Inbox, message.FormatID(2)) {
				t.Errorf("the notice is %+v, want two unread messages and the ID 2", m)
			}
		case <-time.After(time.Minute):
			t.Error("the user's other pages got no notice")
		}
	})
}

// slowCluster takes a second to send a request to the other nodes.
type slowCluster struct {
	peers.Single
	sent *atomic.Int64 // the notices that have been sent
}

func (c slowCluster) Ask(_ context.Context, _, _, request string, _ func([]string) error) []string {
	time.Sleep(time.Second)
	c.sent.Add(int64(strings.Count(request, "my-key")))
	return nil
}

func TestStopWaitsForQueuedAndLateNotices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := slowCluster{sent: new(atomic.Int64)}
		carrier := notices.New(nodes, nil)
		backend := memory.New(memory.Config{})
		defer backend.Close()
		cfg := newService(backend, time.Now, new(atomic.Bool), positions.Limits{Keep: testKeep}).cfg
		cfg.Nodes, cfg.Notices = nodes, carrier
		s := New(cfg)

		s.markers.announce(t.Context(), message.ReadMarker{Key: "my-key"})
		s.markers.announce(t.Context(), message.ReadMarker{Key: "my-key"})
		s.announceIfInterrupted(context.Canceled, "my-key", message.Holder{User: "ada"}, nil)
		go cfg.Positions.Run(t.Context())
		go s.Run(t.Context())

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		carrier.Leave(ctx)
		if sent := nodes.sent.Load(); sent != 3 || ctx.Err() != nil {
			t.Errorf("Leave returned after %d of 3 notices, and its context has the error %v", sent, ctx.Err())
		}
	})
}
