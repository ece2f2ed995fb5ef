package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"gopush/internal/message"
)

const (
	// A connection that lasts for settled resets the count of reconnect attempts.
	settled = 10 * time.Second
	// toldToGo replaces settled if the server ended the connection with a retry time.
	toldToGo   = time.Second
	replyGrace = 15 * time.Second // how late a heartbeat reply may be
)

// Subscribe calls handle for each message of cfg.Key, in order, each once. It returns when:
//
//   - ctx ends, with ctx.Err();
//   - handle returns an error, with that error;
//   - the server refuses the subscription permanently, with ErrToken, ErrUnknownKey or ErrRefused;
//   - cfg is invalid.
//
// After any other error, it calls cfg.OnDisconnect and reconnects.
//
// A message counts as delivered when handle returns nil. While handle runs, Subscribe sends
// heartbeats but reads nothing. If handle is too slow, the server closes the connection. Subscribe
// then reconnects and receives the stored messages that it missed.
func Subscribe(ctx context.Context, cfg Config, handle func(Message) error) error {
	s, err := newSubscription(cfg, handle)
	if err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return s.run(ctx)
}

// subscription holds the state of one Subscribe call. Only the calling goroutine uses it.
type subscription struct {
	cfg    Config
	addrs  []address // at least one
	handle func(Message) error

	turn    int       // index of the current address in addrs
	located bool      // whether last is known
	last    int64     // ID of the last delivered message, or the start position
	told    int64     // end of the gap that was reported since the last delivery, or noGap
	lastUp  time.Time // when the last subscribed connection ended; zero if there was none

	random func(time.Duration) time.Duration // returns a uniformly distributed value in [0, n)
}

func newSubscription(cfg Config, handle func(Message) error) (*subscription, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	addrs, err := parseAddresses(cfg.Addr)
	if err != nil {
		return nil, err
	}
	s := &subscription{cfg: cfg, addrs: addrs, handle: handle, located: cfg.After != "", told: noGap, random: rand.N[time.Duration]}
	if s.located {
		if s.last, err = message.ParseID(cfg.After); err != nil {
			return nil, fmt.Errorf("resume after: %w", err)
		}
	}
	return s, nil
}

// addr returns the address to connect to now.
func (s *subscription) addr() *address { return &s.addrs[s.turn] }

// run connects and reconnects until ctx ends or a permanent error occurs.
func (s *subscription) run(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		up, err := s.connect(ctx)
		if final := new(permanent); errors.As(err, final) {
			return final.error
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if up >= settled || up >= toldToGo && errors.Is(err, ErrLater) {
			attempt = 0
		}
		pause := s.pause(attempt, err)
		s.turn = (s.turn + 1) % len(s.addrs)
		s.cfg.OnDisconnect(err, pause)
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// sleep waits for pause or until ctx ends, and returns ctx's error.
func sleep(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err()
}

// connect makes one connection and receives messages until it ends. It returns how long the
// connection was subscribed and why it ended.
func (s *subscription) connect(ctx context.Context) (up time.Duration, err error) {
	if err := s.locate(ctx); err != nil {
		return 0, err
	}
	t, err := s.dial(ctx)
	if err != nil {
		return 0, s.final(err)
	}
	s.cfg.OnConnect(message.FormatID(s.last))
	since := time.Now()
	defer s.keepAlive(t)()
	err = s.receive(t)
	s.lastUp = time.Now()
	return s.lastUp.Sub(since), s.final(err)
}

// final marks err as permanent if it is a refusal that reconnecting cannot fix.
func (s *subscription) final(err error) error {
	// The server may still count the previous connection as a subscriber of the key.
	counted := time.Since(s.lastUp) < s.cfg.Heartbeat+replyGrace
	switch {
	case errors.Is(err, ErrToken), errors.Is(err, ErrRefused),
		errors.Is(err, ErrUnknownKey) && !counted:
		return permanent{err}
	}
	return err
}

// keepAlive sends heartbeats until the returned function is called, which closes t.
func (s *subscription) keepAlive(t transport) (end func()) {
	done := make(chan struct{})
	var beats sync.WaitGroup
	beats.Go(func() {
		tick := time.NewTicker(s.cfg.Heartbeat)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			if t.beat() != nil {
				t.Close() // This makes receive fail.
				return
			}
		}
	})
	return func() {
		close(done)
		t.Close()
		beats.Wait()
	}
}

// receive handles the server's replies until the connection or the callback fails.
func (s *subscription) receive(t transport) error {
	for {
		kind, data, err := t.next()
		if err != nil {
			return err
		}
		switch kind {
		case '$':
			err = s.deliver(data)
		case '-':
			err = refusal(data)
		default:
			err = s.notice(data)
		}
		if err != nil {
			return err
		}
	}
}

// deliver passes a message to the callback, unless the message was delivered before.
func (s *subscription) deliver(data []byte) error {
	m, err := decodeMessage(s.cfg.Key, data)
	if err != nil || m.Mid <= s.last {
		return err
	}
	if m.Prev > max(s.last, s.told) {
		s.tellGap(m.Mid)
	}
	if err := s.handle(m); err != nil {
		return permanent{err}
	}
	s.last, s.told = m.Mid, noGap
	return nil
}
