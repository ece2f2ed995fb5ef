package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"gopush/client"
)

// subscriber is one simulated client. It is either offline or running client.Subscribe.
type subscriber struct {
	group *subscriberGroup
	name  string
	addr  string // comma-separated node addresses, each with tcp:// or ws://
	room  int
	tally *Tally

	// The goroutine that runs Subscribe owns these fields. While the client is offline, the
	// subscriberGroup owns them.
	after       string        // ID of the last received message, or the start position
	connectedAt time.Duration // when the connection was made, from pushTimes.now
	isConnected bool          // whether the client is connected
	connections int           // number of connections so far

	cancel  context.CancelFunc // ends the running Subscribe; nil while the client is offline
	running sync.WaitGroup     // waits for the goroutine that runs Subscribe
}

// start subscribes in a new goroutine. After a stop, it resumes after the last received message.
func (s *subscriber) start(ctx context.Context) {
	ctx, s.cancel = context.WithCancel(ctx)
	s.running.Go(func() {
		err := client.Subscribe(ctx, client.Config{
			Addr: s.addr, Key: roomKey(s.room), After: s.after,
			OnConnect: s.onConnect, OnDisconnect: s.onDisconnect,
			OnGap: func(client.Gap) { s.group.gaps.Add(1) },
		}, s.onMessage)
		s.markDisconnected()
		if ctx.Err() == nil {
			s.group.fail(fmt.Errorf("%s in %s: %w", s.name, roomKey(s.room), err))
		}
	})
}

// stop cancels the subscription, which closes the connection. The method wait blocks until the
// subscription has ended.
func (s *subscriber) stop() {
	if s.cancel != nil {
		s.cancel()
		s.cancel = nil
	}
}

func (s *subscriber) wait() { s.running.Wait() }

func (s *subscriber) onConnect(after string) {
	s.after, s.connectedAt, s.isConnected = after, s.group.pushTimes.now(), true
	s.connections++
	if s.connections == 1 {
		s.group.firstConnects <- struct{}{}
	} else {
		s.group.reconnects.Add(1)
	}
	s.group.connected.Add(1)
}

func (s *subscriber) onDisconnect(err error, _ time.Duration) {
	s.group.lastErr.Store(&err)
	s.markDisconnected()
}

func (s *subscriber) markDisconnected() {
	if s.isConnected {
		s.isConnected = false
		s.group.connected.Add(-1)
	}
}

// onMessage counts a received message. If the message was pushed before the current connection was
// made, its latency is measured from the reconnect, so that the time offline is not included.
func (s *subscriber) onMessage(m client.Message) error {
	now := s.group.pushTimes.now()
	s.after = m.ID
	line, isNew := s.tally.Record(m.Payload)
	if !isNew {
		return nil
	}
	s.group.delivered.Add(1)
	if line == s.group.lines-1 {
		s.group.finished.Add(1)
	}
	if pushed := s.group.pushTimes.pushedAt(s.room, line); pushed < s.connectedAt {
		s.group.caughtUp.add(now - s.connectedAt)
	} else {
		s.group.live.add(now - pushed)
	}
	return nil
}
