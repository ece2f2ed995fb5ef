package bench

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// pump waits for at most timeout, serves the connections that are ready, and returns the number of
// events.
func (s *swarm) pump(timeout time.Duration) (n int, err error) {
	n, err = unix.EpollWait(s.epoll, s.events, int(timeout.Milliseconds()))
	if errors.Is(err, unix.EINTR) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("epoll_wait: %w", err)
	}
	for _, event := range s.events[:n] {
		if event.Fd == wakeUp {
			s.wake.Read(s.buf)
			if err := s.shook(); err != nil {
				return n, err
			}
		} else if err := s.serve(int(event.Fd), event.Events); err != nil {
			return n, err
		}
	}
	return n, nil
}

// serve handles the epoll events of connection i. A close by the server is counted in the tally.
// Invalid data is an error.
func (s *swarm) serve(i int, ready uint32) error {
	c := &s.subscribers[i]
	if c.fd < 0 {
		return nil // The connection was closed after the event was reported.
	}
	if c.hello != nil && ready&unix.EPOLLOUT != 0 {
		if s.secure {
			return s.shake(i)
		}
		return s.greet(i)
	}
	for more := true; more && c.fd >= 0; {
		var err error
		if more, err = s.take(i, c); err != nil {
			return err
		}
	}
	return nil
}

// take reads once from connection i and reports whether more data may be available.
func (s *swarm) take(i int, c *subscriber) (more bool, err error) {
	n, more, err := c.read(s.buf)
	switch {
	case errors.Is(err, unix.EAGAIN):
		return false, nil
	case n <= 0 && len(s.later) > 0:
		s.move(i)
		return false, nil
	case n <= 0 && c.subscribed == 0:
		return false, fmt.Errorf("connection %d: ended before it was subscribed: %w", s.number(i)+1, errors.Join(err, net.ErrClosed))
	case n <= 0:
		s.tally.Closed++
		s.hangUp(c)
		return false, nil
	}
	s.reads++
	s.bytes += n
	if err := s.feed(i, s.buf[:n]); err != nil {
		if len(s.later) > 0 && c.subscribed == 0 {
			s.move(i) // Another server may accept the subscription.
			return false, nil
		}
		return false, fmt.Errorf("connection %d: %w", s.number(i)+1, err)
	}
	return more, nil
}

// move reconnects connection i to another server after its server has closed or refused it. If the
// connection was not subscribed, it waits briefly first.
func (s *swarm) move(i int) {
	const again = 50 * time.Millisecond
	c := &s.subscribers[i]
	lost := absence{i: i, due: s.now()}
	if c.subscribed == 0 {
		lost.due += again
	}
	s.hangUp(c)
	c.moved++
	s.moves++
	s.absent = append(s.absent, lost)
}

// greet sends the hello of the newly established connection i, and then tells epoll to report only
// input.
func (s *swarm) greet(i int) error {
	c := &s.subscribers[i]
	if n, err := unix.Write(c.fd, c.hello); n != len(c.hello) {
		if len(s.later) > 0 {
			s.move(i)
			return nil
		}
		return fmt.Errorf("connection %d to %s: %w", s.number(i)+1, s.serverOf(i), err)
	}
	c.hello = nil
	return unix.EpollCtl(s.epoll, unix.EPOLL_CTL_MOD, c.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)})
}

// feed handles the complete items in data from connection i and keeps the incomplete rest.
func (s *swarm) feed(i int, data []byte) error {
	c := &s.subscribers[i]
	if len(c.part) > 0 {
		c.part = append(c.part, data...)
		data = c.part
	}
	now := s.now()
	for len(data) > 0 {
		it, n, err := s.dialect.next(data)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if err := s.item(i, it, now); err != nil {
			return err
		}
		data = data[n:]
	}
	c.part = append(c.part[:0], data...)
	return nil
}

// item handles an item that connection i read at time now, and the further items of the same reply.
func (s *swarm) item(i int, it item, now time.Duration) error {
	if err := s.hear(i, it, now); err != nil {
		return err
	}
	for _, behind := range it.more {
		if err := s.hear(i, behind, now); err != nil {
			return err
		}
	}
	if it.kind == delivery {
		return s.askAgain(i)
	}
	return nil
}

// hear handles a single item that connection i read at time now.
func (s *swarm) hear(i int, it item, now time.Duration) error {
	c := &s.subscribers[i]
	switch it.kind {
	case opened:
		return s.say(i, s.helloOf(i))
	case pinged:
		return s.say(i, s.talker.pong())
	case subscribed:
		if c.subscribed == 0 {
			c.subscribed, c.returns = now, true
			s.opening--
			record(s.subscribed, now-c.due)
		}
	case delivery:
		return s.message(i, it, now)
	}
	return nil
}

// message checks and counts a message that connection i read at time now.
func (s *swarm) message(i int, it item, now time.Duration) error {
	a, err := parsePayload(it.payload)
	if err != nil {
		return err
	}
	if key := s.keyNumber(i); a.key != key {
		return fmt.Errorf("%w: it is for key %d, and came to one of key %d", errMessage, a.key, key)
	}
	a.mid = it.mid
	if c := &s.subscribers[i]; c.take(a, &s.tally) {
		s.took(c, a, now)
	}
	return nil
}

// askAgain requests the next messages for connection i, if the protocol needs such requests.
func (s *swarm) askAgain(i int) error {
	if s.asker == nil {
		return nil
	}
	s.out = s.asker.ask(s.out[:0], s.keyOf(s.number(i)), s.subscribers[i].mid)
	return s.say(i, s.out)
}

// say writes text, which must be short, to connection i.
func (s *swarm) say(i int, text []byte) error {
	if n, err := unix.Write(s.subscribers[i].fd, text); n != len(text) && !errors.Is(err, unix.EPIPE) && !errors.Is(err, unix.ECONNRESET) {
		// A closed connection is detected by the next read instead.
		return fmt.Errorf("answer the server: %w", err)
	}
	return nil
}

// took records a message that c has received for the first time.
func (s *swarm) took(c *subscriber, a arrival, now time.Duration) {
	s.arrived++
	if a.sent < c.subscribed {
		record(s.resumed, now-c.due)
	} else {
		record(s.latency, now-a.sent)
	}
	if !s.Shared {
		s.through++
		return
	}
	if more := int(a.seq) + 1 - len(s.came); more > 0 {
		s.came = slices.Grow(s.came, more)[:len(s.came)+more]
	}
	s.came[a.seq]++
	if s.came[a.seq] == len(s.subscribers) {
		s.through++
	}
}

// end counts the messages that each connection has lost. last holds the number of messages pushed
// to each key. If last is nil, end does nothing.
func (s *swarm) end(last []int64) {
	if last == nil {
		return
	}
	for i := range s.subscribers {
		s.subscribers[i].end(last[s.keyNumber(i)], &s.tally)
	}
}

// keyNumber returns the number of the key that connection i subscribes to.
func (s *swarm) keyNumber(i int) int {
	if s.Shared {
		return 0
	}
	return s.number(i)
}

// leave closes all connections.
func (s *swarm) leave() {
	for i := range s.subscribers {
		s.hangUp(&s.subscribers[i])
	}
}

// comeBack schedules all closed connections to reconnect now.
func (s *swarm) comeBack() {
	now := s.now()
	s.absent = nil
	for i := range s.subscribers {
		if s.subscribers[i].fd < 0 {
			s.absent = append(s.absent, absence{i: i, due: now})
		}
	}
}

// forget closes all connections, clears their positions, and resets all counts.
func (s *swarm) forget() {
	s.leave()
	for i := range s.subscribers {
		s.subscribers[i].track = track{}
	}
	s.tally, s.arrived, s.through, s.came = Tally{}, 0, 0, nil
	s.tare()
}
