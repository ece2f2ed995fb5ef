package measure

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// poll waits for at most timeout, serves the connections that are ready, and returns the number of
// events.
func (s *subscriberLoop) poll(timeout time.Duration) (n int, err error) {
	n, err = unix.EpollWait(s.epoll, s.events, int(timeout.Milliseconds()))
	if errors.Is(err, unix.EINTR) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("epoll_wait: %w", err)
	}
	for _, event := range s.events[:n] {
		if event.Fd == wakeEvent {
			s.wake.Read(s.buf)
			if err := s.finishHandshakes(); err != nil {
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
func (s *subscriberLoop) serve(i int, ready uint32) error {
	c := &s.subscribers[i]
	if c.fd < 0 {
		return nil // The connection was closed after the event was reported.
	}
	if c.hello != nil && ready&unix.EPOLLOUT != 0 {
		if s.usesTLS {
			return s.startHandshake(i)
		}
		return s.sendHello(i)
	}
	for more := true; more && c.fd >= 0; {
		var err error
		if more, err = s.readOnce(i, c); err != nil {
			return err
		}
	}
	return nil
}

// readOnce reads once from connection i and reports whether more data may be available.
func (s *subscriberLoop) readOnce(i int, c *subscriber) (more bool, err error) {
	n, more, err := c.read(s.buf)
	switch {
	case errors.Is(err, unix.EAGAIN):
		return false, nil
	case n <= 0 && c.subscribedAt == 0:
		return false, fmt.Errorf("connection %d: ended before it was subscribed: %w", s.number(i)+1, errors.Join(err, net.ErrClosed))
	case n <= 0:
		s.tally.Closed++
		s.closeConn(c)
		return false, nil
	}
	s.reads++
	s.bytes += n
	if err := s.handleData(i, s.buf[:n]); err != nil {
		return false, fmt.Errorf("connection %d: %w", s.number(i)+1, err)
	}
	return more, nil
}

// sendHello sends the hello of the newly established connection i, and then tells epoll to report
// only input.
func (s *subscriberLoop) sendHello(i int) error {
	c := &s.subscribers[i]
	if n, err := unix.Write(c.fd, c.hello); n != len(c.hello) {
		return fmt.Errorf("connection %d to %s: %w", s.number(i)+1, s.serverOf(i), err)
	}
	c.hello = nil
	return unix.EpollCtl(s.epoll, unix.EPOLL_CTL_MOD, c.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)})
}

// handleData handles the complete items in data from connection i and keeps the incomplete rest.
func (s *subscriberLoop) handleData(i int, data []byte) error {
	c := &s.subscribers[i]
	if len(c.partial) > 0 {
		c.partial = append(c.partial, data...)
		data = c.partial
	}
	// The time of the read would include this thread's wait for a core, and so count against servers
	// that use more cores.
	now := s.timeOf(c.socket.arrival)
	for len(data) > 0 {
		it, n, err := s.codec.next(data)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if err := s.handleReply(i, it, now); err != nil {
			return err
		}
		data = data[n:]
	}
	c.partial = append(c.partial[:0], data...)
	return nil
}

// handleReply handles an item that connection i has read, and the further items of the same reply.
func (s *subscriberLoop) handleReply(i int, it item, now time.Duration) error {
	if err := s.handleItem(i, it, now); err != nil {
		return err
	}
	for _, extra := range it.more {
		if err := s.handleItem(i, extra, now); err != nil {
			return err
		}
	}
	if it.kind == itemMessage {
		return s.requestNext(i)
	}
	return nil
}

// handleItem handles a single item that connection i has read. The parameter "now" is the time of
// its arrival.
func (s *subscriberLoop) handleItem(i int, it item, now time.Duration) error {
	c := &s.subscribers[i]
	switch it.kind {
	case itemOpened:
		return s.write(i, s.subscribeRequest(i))
	case itemPing:
		return s.write(i, s.interactive.pong())
	case itemSubscribed:
		if c.subscribedAt == 0 {
			c.subscribedAt, c.resumes = now, true
			s.opening--
			recordDuration(s.subscribed, now-c.due)
		}
	case itemMessage:
		return s.handleMessage(i, it, now)
	case itemDocument:
		var err error
		if c.document, err = it.restore(c.document); err != nil {
			return err
		}
		return s.handleMessage(i, item{payload: stampOf(c.document), id: it.id}, now)
	}
	return nil
}

// handleMessage checks and counts a message that connection i has read.
func (s *subscriberLoop) handleMessage(i int, it item, now time.Duration) error {
	a, err := parsePayload(it.payload)
	if err != nil {
		return err
	}
	if key := s.keyNumber(i); a.key != key {
		return fmt.Errorf("%w: it is for key %d, and came to one of key %d", errMessage, a.key, key)
	}
	a.id = it.id
	if c := &s.subscribers[i]; c.record(a, &s.tally) {
		s.recordDelivery(c, a, now)
	}
	return nil
}

// requestNext requests the next messages for connection i, if the protocol needs such requests.
func (s *subscriberLoop) requestNext(i int) error {
	if s.poller == nil {
		return nil
	}
	s.out = s.poller.appendPoll(s.out[:0], s.keyOf(s.number(i)), s.subscribers[i].lastID)
	return s.write(i, s.out)
}

// write writes text, which must be short, to connection i.
func (s *subscriberLoop) write(i int, text []byte) error {
	if n, err := s.subscribers[i].write(text); n != len(text) && !errors.Is(err, unix.EPIPE) && !errors.Is(err, unix.ECONNRESET) {
		// EPIPE and ECONNRESET are ignored here, because the next read detects the closed
		// connection.
		return fmt.Errorf("answer the server: %w", err)
	}
	return nil
}

// recordDelivery records a message that c has received for the first time.
func (s *subscriberLoop) recordDelivery(c *subscriber, a receivedMessage, now time.Duration) {
	s.arrived++
	if a.sent < c.subscribedAt {
		recordDuration(s.resumed, now-c.due)
	} else {
		recordDuration(s.latency, now-a.sent)
	}
	if !s.Shared {
		s.delivered++
		return
	}
	if more := int(a.seq) + 1 - len(s.receiverCounts); more > 0 {
		s.receiverCounts = slices.Grow(s.receiverCounts, more)[:len(s.receiverCounts)+more]
	}
	s.receiverCounts[a.seq]++
	if s.receiverCounts[a.seq] == len(s.subscribers) {
		s.delivered++
	}
}

// countLost counts the messages that each connection has lost. The slice last holds the number of
// messages pushed to each key. If it is nil, countLost does nothing.
func (s *subscriberLoop) countLost(last []int64) {
	if last == nil {
		return
	}
	for i := range s.subscribers {
		s.subscribers[i].countLost(last[s.keyNumber(i)], &s.tally)
	}
}

// keyNumber returns the number of the key that connection i subscribes to.
func (s *subscriberLoop) keyNumber(i int) int {
	if s.Shared {
		return 0
	}
	return s.number(i)
}

// disconnectAll closes all connections.
func (s *subscriberLoop) disconnectAll() {
	for i := range s.subscribers {
		s.closeConn(&s.subscribers[i])
	}
}

// reconnectAll schedules all closed connections to reconnect now.
func (s *subscriberLoop) reconnectAll() {
	now := s.now()
	s.scheduled = nil
	for i := range s.subscribers {
		if s.subscribers[i].fd < 0 {
			s.scheduled = append(s.scheduled, scheduledConn{i: i, due: now})
		}
	}
}

// reset closes all connections, forgets which messages they have received, and resets all counts.
func (s *subscriberLoop) reset() {
	s.disconnectAll()
	for i := range s.subscribers {
		s.subscribers[i].sequenceTracker = sequenceTracker{}
	}
	s.tally, s.arrived, s.delivered, s.receiverCounts = Tally{}, 0, 0, nil
	s.resetStats()
}
