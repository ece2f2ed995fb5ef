package redistest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// collect reads and compares the replies to the commands sent on l. If a command such as XREAD
// blocks, collect compares only the replies before that command.
func (w *comparison) collect(l *connPair) error {
	if err := w.collectReference(l); err != nil {
		return fmt.Errorf("redis-server: %w", err)
	}
	if err := w.collectTested(l); err != nil {
		return err
	}
	if err := w.compare(l); err != nil {
		return err
	}
	if !l.closed {
		return nil
	}
	return w.reconnect(l)
}

// collectReference reads replies from redis-server until the PING that ends the step is answered,
// the connection closes, or a command blocks.
func (w *comparison) collectReference(l *connPair) error {
	c, mayBlock := l.conns[referenceSide], slices.ContainsFunc(l.sent, mayBlockForever)
	l.blocked = false
	for deadline := time.Now().Add(waitTimeout); !l.sawMarker(referenceSide); {
		if mayBlock && c.isSilent() {
			blocks, err := w.isBlockedInReference(c)
			if err != nil || blocks {
				l.blocked = blocks
				return err
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s: redis-server neither replies nor waits", formatCommands(l.sent))
			}
			continue
		}
		r, err := c.read()
		if isClosed(err) {
			l.closed = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", formatCommands(l.sent), err)
		}
		l.record(referenceSide, r)
	}
	return nil
}

// isBlockedInReference reports whether a command on c is blocked in redis-server, and the replies
// to all earlier commands have been read.
func (w *comparison) isBlockedInReference(c *serverConn) (bool, error) {
	isBlocked, err := w.isBlocked(referenceSide, c)
	if err != nil || !isBlocked {
		return false, err
	}
	err = w.syncReference() // This ensures that the earlier replies have been sent.
	return err == nil && c.isSilent(), err
}

// isClosed reports whether err means that the peer has closed the connection.
func isClosed(err error) bool {
	var timeout net.Error
	return err != nil && (errors.Is(err, io.EOF) || errors.As(err, &timeout) && !timeout.Timeout())
}

// syncReference waits until redis-server has processed all earlier input and sent the replies. It
// needs two round trips, because only the second one is certain to begin after an iteration of the
// server's event loop has ended.
func (w *comparison) syncReference() error {
	for range 2 {
		if r, err := w.control[referenceSide].call("PING"); err != nil || !r.is("PONG") {
			return fmt.Errorf("PING = %v, %w", r, err)
		}
	}
	return nil
}

// mayBlockForever reports whether a command may block without a timeout.
func mayBlockForever(args []string) bool { return blockOption(args) == "0" }

// blocksWithTimeout reports whether a command may block with a timeout.
func blocksWithTimeout(args []string) bool {
	return blockOption(args) != "" && blockOption(args) != "0"
}

// blockOption returns the value of a command's BLOCK option, or "" if it has none.
func blockOption(args []string) string {
	name := strings.ToLower(args[0])
	at := slices.IndexFunc(args, func(a string) bool { return strings.EqualFold(a, "block") })
	if name != "xread" && name != "xreadgroup" || at < 0 || at+1 >= len(args) {
		return ""
	}
	return args[at+1]
}

// collectTested reads as many replies from gopush as redis-server has sent. If redis-server closed
// the connection, it reads until gopush closes it too.
func (w *comparison) collectTested(l *connPair) error {
	c := l.conns[testedSide]
	for !l.sawMarker(testedSide) {
		if !l.closed && len(l.replies[testedSide]) >= len(l.replies[referenceSide]) {
			break
		}
		r, err := c.read()
		if isClosed(err) && l.closed {
			return nil
		}
		if err != nil {
			return fmt.Errorf("gopush replies %v to %s, then %w; redis-server %v", l.replies[testedSide], formatCommands(l.sent), err, l.replies[referenceSide])
		}
		l.record(testedSide, r)
	}
	if l.blocked {
		return w.expectBlocked(l)
	}
	return nil
}

// expectBlocked waits until gopush reports that l is blocked. A reply in the meantime is an error.
func (w *comparison) expectBlocked(l *connPair) error {
	c := l.conns[testedSide]
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); {
		if !c.isSilent() {
			r, err := c.read()
			return fmt.Errorf("gopush replies %v (%w) to %s; redis-server waits", r, err, formatCommands(l.sent))
		}
		if isBlocked, err := w.isBlocked(testedSide, c); err != nil || isBlocked {
			return err
		}
	}
	return fmt.Errorf("%s does not wait in gopush", formatCommands(l.sent))
}

// isBlocked asks the server on the given side whether c is blocked.
func (w *comparison) isBlocked(side int, c *serverConn) (bool, error) {
	list, err := w.control[side].call("CLIENT", "LIST", "ID", c.id)
	return err == nil && hasBlockedFlag(list.text), err
}

// hasBlockedFlag reports whether a line of CLIENT LIST has the flag "b", which marks a blocked
// client.
func hasBlockedFlag(client string) bool {
	_, flags, _ := strings.Cut(client, " flags=")
	flags, _, _ = strings.Cut(flags, " ")
	return strings.Contains(flags, "b")
}

func formatCommands(commands [][]string) string { return step{commands: commands}.String()[3:] }

// collectWoken compares the replies on other connections whose blocking reads were woken by the
// commands of l.
func (w *comparison) collectWoken(l *connPair) error {
	for _, o := range w.pairs {
		if o == l || !o.blocked {
			continue
		}
		before := len(o.replies[referenceSide])
		if err := w.collectReference(o); err != nil {
			return fmt.Errorf("redis-server: %w", err)
		}
		if len(o.replies[referenceSide]) == before && !o.closed {
			continue
		}
		if err := w.collect(o); err != nil {
			return err
		}
	}
	return nil
}

// collectDeliveries compares the Pub/Sub messages that the two servers delivered on each
// connection.
func (w *comparison) collectDeliveries() error {
	for _, l := range w.pairs {
		if l.blocked {
			continue
		}
		w.send(l, step{})
		if err := w.collect(l); err != nil {
			return err
		}
		if err := w.compareDeliveries(l); err != nil {
			return err
		}
	}
	return nil
}

// compareDeliveries waits until gopush has delivered as many messages as redis-server, and compares
// them.
func (w *comparison) compareDeliveries(l *connPair) error {
	for len(l.deliveries[testedSide]) < len(l.deliveries[referenceSide]) {
		r, err := l.conns[testedSide].read()
		if err != nil || !r.isDelivery() {
			return fmt.Errorf("gopush delivers %v, then %v (%w); redis-server %v", l.deliveries[testedSide], r, err, l.deliveries[referenceSide])
		}
		l.record(testedSide, r)
	}
	for _, all := range l.deliveries {
		sortDeliveries(all)
	}
	if !slices.EqualFunc(l.deliveries[testedSide], l.deliveries[referenceSide], func(a, b reply) bool { return a.String() == b.String() }) {
		return fmt.Errorf("gopush delivers %v; redis-server %v", l.deliveries[testedSide], l.deliveries[referenceSide])
	}
	l.deliveries = [2][]reply{}
	return nil
}
