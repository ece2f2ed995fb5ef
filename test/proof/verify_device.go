package proof

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// device checks what one device got.
func (c *check) device(d *device) {
	if d.how.group {
		c.group(d)
	} else {
		c.increasing(d)
	}
	switch {
	case d.how.noticesOnly:
		c.notices(d)
	case d.how.resumes:
		c.whole(d)
		c.liveHoles(d)
	default:
		c.holes(d)
	}
	if d.how.told {
		c.gaps(d)
	}
}

// increasing checks that a device received its messages in order and without duplicates, across its
// connections.
func (c *check) increasing(d *device) {
	var last event
	for _, e := range d.events {
		if e.what == opened && !d.how.resumes && !d.how.noticesOnly {
			last = event{} // The new node may lag behind the previous one.
		}
		if e.what == loaded {
			last = e // The state replaces all that the client has received.
		}
		if e.what != got {
			continue
		}
		c.report.Checks["deliveries with those before"]++
		switch {
		case e.mid == last.mid:
			c.find(Doubled, "%v: mid %d came twice, over connections %d and %d: %s; %s", d, e.mid, last.visit, e.visit, c.name(int(e.number)), c.story(d, e))
		case e.mid < last.mid:
			c.find(Disordered, "%v: mid %d over connection %d came behind %d over connection %d: %s; %s", d, e.mid, e.visit, last.mid, last.visit, c.name(int(e.number)), c.story(d, e))
		default:
			last = e
		}
	}
}

// whole checks that a resuming device has received all stored messages.
func (c *check) whole(d *device) {
	for _, k := range c.history {
		c.report.Checks["devices with the store"]++
		if k.number >= 0 && !d.has[k.number] && !c.mayBeRevived(k.number) {
			c.find(Lost, "%v: mid %d is stored, and did not come: %s; the last mid that came is %d; its connection %d to %s ended with %v; %s",
				d, k.mid, c.name(k.number), d.last, d.visit, d.node, d.why, c.passed(d, k.mid))
		}
	}
}

// group checks that a consumer group did not redeliver an acknowledged message, and did not deliver
// a message twice on one connection.
func (c *check) group(d *device) {
	done, here := map[int64]event{}, map[int64]bool{}
	for _, e := range d.events {
		switch e.what {
		case opened:
			clear(here)
		case answered:
			done[e.mid] = e
		case got:
			c.report.Checks["deliveries with acknowledgements"]++
			if a, ok := done[e.mid]; ok && !c.r.ledger.restoredBetween(a.at, e.at) {
				c.find(Redelivered, "%v: mid %d came over connection %d, and was acknowledged over connection %d: %s; %s", d, e.mid, e.visit, a.visit, c.name(int(e.number)), c.story(d, e))
			}
			if here[e.mid] {
				c.find(Doubled, "%v: mid %d came twice over connection %d: %s; %s", d, e.mid, e.visit, c.name(int(e.number)), c.story(d, e))
			}
			here[e.mid] = true
		}
	}
}

// holes checks that each connection of a device that does not resume received every message emitted
// between its first and its last message.
func (c *check) holes(d *device) {
	var here []event
	for _, e := range append(slices.Clone(d.events), event{what: opened}) {
		switch e.what {
		case got:
			here = append(here, e)
		case opened:
			c.hole(d, here)
			here = here[:0]
		}
	}
}

// liveHoles checks that a resumed connection received every message emitted after its first
// unstored message. That message is above the connection's start ID, so all later ones were sent to
// it. The check is skipped in a cluster and for devices that stop reading, because both may lose
// unstored messages.
func (c *check) liveHoles(d *device) {
	if d.how.stored || d.slack || len(c.r.cfg.Topology.Nodes) > 1 {
		return
	}
	var here []event
	for _, e := range append(slices.Clone(d.events), event{what: opened}) {
		switch {
		case e.what == opened:
			c.hole(d, here)
			here = here[:0]
		case e.what == got && (len(here) > 0 || e.number >= 0 && !c.key.pushes[e.number].stored):
			here = append(here, e)
		}
	}
}

func (c *check) hole(d *device, here []event) {
	if len(here) < 2 {
		return
	}
	i, _ := slices.BinarySearch(c.mids, here[0].mid)
	for _, e := range here {
		c.report.Checks["live deliveries with what was released"]++
		for ; i < len(c.mids) && c.mids[i] < e.mid; i++ {
			missed := c.seen[c.mids[i]]
			if c.mayMiss(missed.number) {
				continue
			}
			c.find(SilentGap, "%v: mid %d did not come over connection %d, and %d did: %s, known to %s; %s",
				d, c.mids[i], e.visit, e.mid, c.name(missed.number), missed.who, c.story(d, e))
		}
		i++
	}
}

// mayMiss reports whether a connection may miss a message. In a cluster, a link between nodes may
// lose an unstored message. A stored message may be missed if its push took longer than its
// lifetime, because it may have expired before it was known to be stored.
func (c *check) mayMiss(number int) bool {
	if number < 0 {
		return false
	}
	p := c.key.pushes[number]
	if !p.stored {
		return len(c.r.cfg.Topology.Nodes) > 1
	}
	return p.done-p.begun > time.Duration(p.expire)*time.Second
}

// gaps compares the gap notices of a device with the messages that it missed.
func (c *check) gaps(d *device) {
	// ID of the last message; resume position, or -1 once a message has followed
	var last, resumed int64
	resumed = -1
	var since time.Duration // time of the resume
	told := int64(-1)       // highest ID in a gap notice since the last message, or -1
	for _, e := range d.events {
		switch e.what {
		case opened:
			if resumed, since = last, e.at; !e.again {
				told = -1
			}
		case gap:
			if told = max(told, e.mid); e.mid == 0 {
				told = 1 << 62
			}
			c.toldRight(d, e, last)
		case got:
			if e.mid > last {
				c.told(d, e, last, resumed, told, since)
				last, resumed, told = e.mid, -1, -1
			}
		}
	}
	c.toldInTheEnd(d, last)
}

// toldRight checks that a gap notice is justified.
func (c *check) toldRight(d *device, e event, last int64) {
	if e.mid > 0 && e.mid <= last {
		c.find(Wrong, "%v: was told over connection %d at %.3f s of a gap up to %d, and has got %d", d, e.visit, e.at.Seconds(), e.mid, last)
	}
	if !c.key.fleeting && !c.restoredSince(last, e.at) {
		c.find(FalseGap, "%v: was told over connection %d at %.3f s of a gap up to %d, and nothing was removed; %s", d, e.visit, e.at.Seconds(), e.mid, c.story(d, e))
	}
}

// told checks that messages missing between two deliveries were reported. Before the first message
// after a resume, this requires a gap notice. Otherwise, the message's prev must reveal the gap.
// See docs/reference/protocol.md, "Resume".
func (c *check) told(d *device, e event, last, resumed, told int64, since time.Duration) {
	c.report.Checks["devices with what is missing"]++
	missed := c.keptBetween(last, e.mid)
	if missed == 0 {
		return
	}
	switch {
	case (told >= 0 || last == 0) && c.r.ledger.mayBeRolledBack(c.key.pushes[c.seen[missed].number]):
		// A restored store may not know the key at all. It then cannot name the message in prev,
		// and it has no notice for a client that asks for all stored messages.
	case e.prev <= last:
		c.find(SilentGap, "%v: mid %d over connection %d has prev %d, the last that came is %d, and %d did not come: %s", d, e.mid, e.visit, e.prev, last, missed, c.name(c.seen[missed].number))
	case resumed >= 0 && told < 0 && c.key.pushes[c.seen[missed].number].done > since:
		// The push was not yet acknowledged when the device resumed, so prev is sufficient.
	case resumed >= 0 && told < 0:
		c.find(SilentGap, "%v: resumed over connection %d after %d, got mid %d, and was not told that %d is gone: %s; %s", d, e.visit, resumed, e.mid, missed, c.name(c.seen[missed].number), c.story(d, e))
	}
}

// toldInTheEnd checks that a device got a gap notice for the messages missing after its last
// message.
func (c *check) toldInTheEnd(d *device, last int64) {
	missed := c.keptBetween(last, 1<<62)
	if missed == 0 || lastGap(d.events).covers(missed, c.key.pushes[c.seen[missed].number].done) {
		return
	}
	c.find(SilentGap, "%v: got nothing after mid %d over its last connection %d, and was not told that %d is gone: %s; the last that happened to it: %s",
		d, last, d.visit, missed, c.name(c.seen[missed].number), story(d.events[max(0, len(d.events)-12):]))
}

// keptBetween returns the highest ID between low and high, exclusive, of an acknowledged stored
// message. It returns 0 if there is none.
func (c *check) keptBetween(low, high int64) int64 {
	i, _ := slices.BinarySearch(c.kept, high)
	for i--; i >= 0 && c.kept[i] > low; i-- {
		if c.key.pushes[c.seen[c.kept[i]].number].acked {
			return c.kept[i]
		}
	}
	return 0
}

// story describes the device's events and the faults around the event at.
func (c *check) story(d *device, at event) string {
	i := slices.Index(d.events, at)
	return fmt.Sprintf("about then: %s; faults: %q", story(d.events[max(0, i-6):min(len(d.events), i+4)]), c.around(at.at, at.at))
}

// passed describes the events around the first delivery with an ID above mid.
func (c *check) passed(d *device, mid int64) string {
	i := slices.IndexFunc(d.events, func(e event) bool { return e.what == got && e.mid > mid })
	if i < 0 {
		return "none above came"
	}
	return c.story(d, d.events[i])
}

// story formats events, each with its kind, connection, message ID and time.
func story(events []event) string {
	var b strings.Builder
	for _, e := range events {
		fmt.Fprintf(&b, "%c%d:%d@%.3f ", e.what, e.visit, e.mid, e.at.Seconds())
	}
	return b.String()
}
