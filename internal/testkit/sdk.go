package testkit

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/client"
)

// SDKSubscriber is a subscription made with the package gopush/client. It records what its
// callbacks receive.
type SDKSubscriber struct {
	Name      string
	mu        sync.Mutex
	Messages  []client.Message
	Connected int
	Gaps      []client.Gap
	Err       error // the result of Subscribe; valid once Ended is closed
	Ended     chan struct{}
}

// SubscribeSDK subscribes until ctx ends. It uses a very short reconnect delay to keep the tests
// fast.
func SubscribeSDK(ctx context.Context, name string, cfg client.Config) *SDKSubscriber {
	s := &SDKSubscriber{Name: name, Ended: make(chan struct{})}
	cfg.Backoff = func(int) time.Duration { return 10 * time.Millisecond }
	cfg.OnConnect = func(string) { s.Locked(func() { s.Connected++ }) }
	cfg.OnGap = func(g client.Gap) { s.Locked(func() { s.Gaps = append(s.Gaps, g) }) }
	go func() {
		defer close(s.Ended)
		s.Err = client.Subscribe(ctx, cfg, func(m client.Message) error {
			s.Locked(func() { s.Messages = append(s.Messages, m) })
			return nil
		})
	}()
	return s
}

// Locked calls f while no callback can change the subscriber's fields.
func (s *SDKSubscriber) Locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// Count returns the number of received messages.
func (s *SDKSubscriber) Count() (n int) {
	s.Locked(func() { n = len(s.Messages) })
	return n
}

// Has reports whether the message with the given ID was received.
func (s *SDKSubscriber) Has(id string) (found bool) {
	s.Locked(func() {
		found = slices.ContainsFunc(s.Messages, func(m client.Message) bool { return m.ID == id })
	})
	return found
}

// Check verifies that the subscriber received each of the given messages once and in order, and got
// no gap notice. The map holds the quoted payloads by message ID.
func (s *SDKSubscriber) Check(t *testing.T, kept map[int64]string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	got, last := map[int64]string{}, int64(0)
	for _, m := range s.Messages {
		if m.Mid <= last {
			t.Errorf("%s: ID %d arrived after %d", s.Name, m.Mid, last)
		}
		last, got[m.Mid] = m.Mid, fmt.Sprintf("%q", m.Payload)
	}
	for id, payload := range kept {
		if got[id] != payload {
			t.Errorf("%s: the message with ID %d arrived as %q, want %s", s.Name, id, got[id], payload)
		}
	}
	if len(s.Gaps) > 0 {
		t.Errorf("%s: got gap notices: %v", s.Name, s.Gaps)
	}
}

// SDKPublisher wraps a client.Publisher for use in a test.
type SDKPublisher struct {
	t *testing.T
	*client.Publisher
}

// Publisher returns an SDKPublisher that pushes to n.
func (n *Node) Publisher(t *testing.T) SDKPublisher {
	t.Helper()
	p, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + n.Admin[0], APIKey: "secret-of-sdk"})
	if err != nil {
		t.Fatal(err)
	}
	return SDKPublisher{t, p}
}

// MustPush pushes a message to be stored and returns its id.
func (p SDKPublisher) MustPush(key, payload string) string {
	p.t.Helper()
	r, err := p.Push(p.t.Context(), key, []byte(payload), client.Expire(time.Minute))
	if err != nil || !r.Stored {
		p.t.Fatalf("push %q to %q: %+v, %v", payload, key, r, err)
	}
	return r.ID
}
