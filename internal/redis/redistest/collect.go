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

// collect reads and compares the replies to the commands sent on l. If a read blocks, it compares
// only the replies before that read.
func (w *twin) collect(l *line) error {
	if err := w.collectTheirs(l); err != nil {
		return fmt.Errorf("redis-server: %w", err)
	}
	if err := w.collectOurs(l); err != nil {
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

// collectTheirs reads replies from redis-server until the marker PING is answered, the connection
// closes, or a read blocks.
func (w *twin) collectTheirs(l *line) error {
	c, mayBlock := l.wires[theirs], slices.ContainsFunc(l.sent, mayWait)
	l.waits = false
	for deadline := time.Now().Add(patience); !l.marked(theirs); {
		if mayBlock && c.silent() {
			waits, err := w.waitsThere(c)
			if err != nil || waits {
				l.waits = waits
				return err
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s: redis-server neither replies nor waits", showCommands(l.sent))
			}
			continue
		}
		r, err := c.next()
		if ended(err) {
			l.closed = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", showCommands(l.sent), err)
		}
		l.take(theirs, r)
	}
	return nil
}

// waitsThere reports whether a read of c blocks in redis-server, and all replies before it have
// been read.
func (w *twin) waitsThere(c *wire) (bool, error) {
	isBlocked, err := w.isBlocked(theirs, c)
	if err != nil || !isBlocked {
		return false, err
	}
	err = w.turn() // This ensures that the earlier replies have been sent.
	return err == nil && c.silent(), err
}

// ended reports whether err means that the peer has closed the connection.
func ended(err error) bool {
	var timeout net.Error
	return err != nil && (errors.Is(err, io.EOF) || errors.As(err, &timeout) && !timeout.Timeout())
}

// turn waits until redis-server has processed all earlier input and sent the replies. It needs two
// round trips, because only the second one is certain to begin after an iteration of the server's
// event loop has ended.
func (w *twin) turn() error {
	for range 2 {
		if r, err := w.control[theirs].ask("PING"); err != nil || !r.is("PONG") {
			return fmt.Errorf("PING = %v, %w", r, err)
		}
	}
	return nil
}

// mayWait reports whether a command may block without a timeout.
func mayWait(args []string) bool { return block(args) == "0" }

// waitsForTime reports whether a command may block with a timeout.
func waitsForTime(args []string) bool { return block(args) != "" && block(args) != "0" }

// block returns the value of a command's BLOCK option, or "" if it has none.
func block(args []string) string {
	name := strings.ToLower(args[0])
	at := slices.IndexFunc(args, func(a string) bool { return strings.EqualFold(a, "block") })
	if name != "xread" && name != "xreadgroup" || at < 0 || at+1 >= len(args) {
		return ""
	}
	return args[at+1]
}

// collectOurs reads as many replies from gopush as redis-server has sent. If redis-server closed
// the connection, it reads until gopush closes it too.
func (w *twin) collectOurs(l *line) error {
	c := l.wires[ours]
	for !l.marked(ours) {
		if !l.closed && len(l.replies[ours]) >= len(l.replies[theirs]) {
			break
		}
		r, err := c.next()
		if ended(err) && l.closed {
			return nil
		}
		if err != nil {
			return fmt.Errorf("gopush replies %v to %s, then %w; redis-server %v", l.replies[ours], showCommands(l.sent), err, l.replies[theirs])
		}
		l.take(ours, r)
	}
	if l.waits {
		return w.blocks(l)
	}
	return nil
}

// blocks waits until gopush reports that l is blocked. A reply in the meantime is an error.
func (w *twin) blocks(l *line) error {
	c := l.wires[ours]
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if !c.silent() {
			r, err := c.next()
			return fmt.Errorf("gopush replies %v (%w) to %s; redis-server waits", r, err, showCommands(l.sent))
		}
		if isBlocked, err := w.isBlocked(ours, c); err != nil || isBlocked {
			return err
		}
	}
	return fmt.Errorf("%s does not wait in gopush", showCommands(l.sent))
}

// isBlocked asks the server on the given side whether c is blocked.
func (w *twin) isBlocked(side int, c *wire) (bool, error) {
	list, err := w.control[side].ask("CLIENT", "LIST", "ID", c.id)
	return err == nil && blocked(list.text), err
}

// blocked reports whether the flags in a line of CLIENT LIST include b.
func blocked(client string) bool {
	_, flags, _ := strings.Cut(client, " flags=")
	flags, _, _ = strings.Cut(flags, " ")
	return strings.Contains(flags, "b")
}

func showCommands(commands [][]string) string { return step{commands: commands}.String()[3:] }

// others compares the replies on other connections whose blocking reads were woken by the commands
// of l.
func (w *twin) others(l *line) error {
	for _, o := range w.lines {
		if o == l || !o.waits {
			continue
		}
		before := len(o.replies[theirs])
		if err := w.collectTheirs(o); err != nil {
			return fmt.Errorf("redis-server: %w", err)
		}
		if len(o.replies[theirs]) == before && !o.closed {
			continue
		}
		if err := w.collect(o); err != nil {
			return err
		}
	}
	return nil
}

// settle compares the deliveries of all connections.
func (w *twin) settle() error {
	for _, l := range w.lines {
		if l.waits {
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
func (w *twin) compareDeliveries(l *line) error {
	for len(l.deliveries[ours]) < len(l.deliveries[theirs]) {
		r, err := l.wires[ours].next()
		if err != nil || !r.delivery() {
			return fmt.Errorf("gopush delivers %v, then %v (%w); redis-server %v", l.deliveries[ours], r, err, l.deliveries[theirs])
		}
		l.take(ours, r)
	}
	for _, all := range l.deliveries {
		sortDeliveries(all)
	}
	if !slices.EqualFunc(l.deliveries[ours], l.deliveries[theirs], func(a, b reply) bool { return a.String() == b.String() }) {
		return fmt.Errorf("gopush delivers %v; redis-server %v", l.deliveries[ours], l.deliveries[theirs])
	}
	l.deliveries = [2][]reply{}
	return nil
}
