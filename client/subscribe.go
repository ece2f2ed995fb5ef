package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	// A connection that lasts for stableUptime resets the count of reconnect attempts.
	stableUptime = 10 * time.Second
	// stableUptimeAfterNotice replaces stableUptime if the server ended the connection with a retry
	// time, or because its token expired.
	stableUptimeAfterNotice = time.Second
	heartbeatGrace          = 15 * time.Second // how late a heartbeat reply may be
)

// Subscribe calls handle for each message of cfg.Key, in order, each once. It returns when:
//
//   - ctx ends, with ctx.Err();
//   - handle returns an error, with that error;
//   - the server refuses the subscription permanently, with ErrToken, ErrUnknownKey, ErrRefused
//     or ErrAnonymous;
//   - cfg is invalid.
//
// After any other error, it calls cfg.OnDisconnect and reconnects.
//
// A message counts as delivered when handle returns nil. While handle runs, Subscribe sends
// heartbeats but reads nothing. If handle is too slow, the server closes the connection. Subscribe
// then reconnects and receives the stored messages that it missed.
//
// With cfg.Device, Subscribe acknowledges delivered messages in the background, and once more before
// it returns, which can take up to 5 s if the server does not answer.
func Subscribe(ctx context.Context, cfg Config, handle func(Message) error) error {
	s, err := newSubscription(cfg, handle)
	if err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	if s.acks != nil {
		defer s.acks.start(ctx)()
	}
	return s.run(ctx)
}

// subscription holds the state of one Subscribe call. Only the calling goroutine uses it.
type subscription struct {
	cfg    Config
	addrs  []address // at least one
	handle func(Message) error
	tokens *tokenSource
	acks   *acknowledger // nil without Config.Device

	isRegistered bool // whether the server knows the device
	addrIndex    int  // index of the current address in addrs
	hasPosition  bool // whether lastID is known
	// ID of the last delivered message; initially the ID after which delivery begins
	lastID int64
	// ID at the end of the gap that was reported since the last delivery, or noGap
	reportedGap    int64
	disconnectedAt time.Time // when the last subscribed connection ended; zero if there was none

	random func(time.Duration) time.Duration // returns a uniformly distributed value in [0, n)
}

func newSubscription(cfg Config, handle func(Message) error) (*subscription, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	addrs, err := parseAddresses(cfg.Addr)
	if err != nil {
		return nil, err
	}
	s := &subscription{cfg: cfg, addrs: addrs, handle: handle, tokens: newTokenSource(&cfg), hasPosition: cfg.After != "", reportedGap: noGap, random: rand.N[time.Duration]}
	if cfg.OnGap == nil {
		s.cfg.OnGap = s.logGap
	}
	if cfg.Device != "" {
		s.acks = newAcknowledger(&s.cfg, addrs, s.tokens)
	}
	if s.hasPosition {
		if s.lastID, err = message.ParseID(cfg.After); err != nil {
			return nil, fmt.Errorf("resume after: %w", err)
		}
	}
	return s, nil
}

// addr returns the address to connect to now.
func (s *subscription) addr() *address { return &s.addrs[s.addrIndex] }

// run connects and reconnects until ctx ends or a permanent error occurs.
func (s *subscription) run(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		uptime, err := s.connect(ctx)
		if permanent := new(permanentError); errors.As(err, permanent) {
			return permanent.error
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if uptime >= stableUptime || uptime >= stableUptimeAfterNotice && (errors.Is(err, ErrLater) || errors.Is(err, ErrToken)) {
			attempt = 0
		}
		pause := s.reconnectDelay(attempt, err)
		s.addrIndex = (s.addrIndex + 1) % len(s.addrs)
		s.cfg.OnDisconnect(err, pause)
		if sleep.For(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// connect makes one connection and receives messages until the connection ends. It returns how long
// the connection was subscribed and why it ended.
func (s *subscription) connect(ctx context.Context) (uptime time.Duration, err error) {
	if err := s.registerDevice(ctx); err != nil {
		return 0, err
	}
	if err := s.initPosition(ctx); err != nil {
		return 0, err
	}
	var t transport
	err = s.tokens.use(ctx, func(token string) (err error) {
		t, err = s.dial(ctx, token)
		return err
	})
	if err != nil {
		return 0, s.markPermanent(err)
	}
	s.cfg.OnConnect(message.FormatID(s.lastID))
	since := time.Now()
	defer s.keepAlive(t)()
	err = s.receive(t)
	s.disconnectedAt = time.Now()
	if !errors.Is(err, ErrToken) || !s.tokens.discard() {
		err = s.markPermanent(err)
	}
	return s.disconnectedAt.Sub(since), err
}

// markPermanent marks err as permanent if it is a refusal that reconnecting cannot fix.
func (s *subscription) markPermanent(err error) error {
	// The server may not have noticed yet that the previous connection was lost, and may still
	// count it toward max_subscribers_per_key. During that time, ErrUnknownKey is temporary.
	mayStillCount := time.Since(s.disconnectedAt) < s.cfg.Heartbeat+heartbeatGrace
	switch {
	case errors.Is(err, ErrToken), errors.Is(err, ErrRefused),
		errors.Is(err, ErrUnknownKey) && !mayStillCount:
		return permanentError{err}
	}
	return err
}

// keepAlive sends heartbeats until the returned function is called, which closes t.
func (s *subscription) keepAlive(t transport) (end func()) {
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for range sleep.Ticks(ctx, s.cfg.Heartbeat) {
			if t.sendHeartbeat() != nil {
				// Closing the transport makes the method receive fail, so that the client
				// reconnects.
				t.Close()
				return
			}
		}
	})
	return func() {
		stop()
		t.Close()
		wg.Wait()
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
			err = parseErrorReply(data)
		default:
			err = s.handleNotice(data)
		}
		if err != nil {
			return err
		}
	}
}

// deliver passes a message to the callback, unless the message was delivered before.
func (s *subscription) deliver(data []byte) error {
	m, err := decodeMessage(s.cfg.Key, data)
	if err != nil || m.Mid <= s.lastID {
		return err
	}
	if m.Prev > max(s.lastID, s.reportedGap) {
		s.reportGap(m.Mid)
	}
	if err := s.handle(m); err != nil {
		return permanentError{err}
	}
	s.lastID, s.reportedGap = m.Mid, noGap
	if s.acks != nil {
		s.acks.add(&m)
	}
	return nil
}
