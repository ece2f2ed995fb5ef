package gateway

import (
	"context"
	"slices"
	"time"

	"gopush/internal/message"
)

// The client of a temporary device (message.Temporary) cannot tell which messages it has already
// got, so it hands every repeated message to its application. The gateway keeps repeats rare: it
// pings such a client right after each delivery, and a drain waits for the last pong.
//
//	drain ─> ping ─> end the subscriptions ─> pong ─> Positions.Flush ─> disconnect notice

const (
	// lastPongTimeout is how long a drain waits for the last pong of a client.
	lastPongTimeout = 2 * time.Second
	// positionRenewal is how often the positions of a connected temporary device are saved again,
	// so that they do not expire in a key without messages.
	positionRenewal = time.Hour
)

// UseTemporaryDevice makes j start from the position of the temporary device h, and lets pongs move
// that position. The protocol must implement Pinging, and must call Session.RenewPositions.
func (j *Join) UseTemporaryDevice(h message.Holder) {
	j.holder = &h
	j.Device = h.Device
	j.Pongs = true
	j.Check = true
}

func (j *Join) isTemporary() bool { return j.holder != nil && j.holder.IsTemporary() }

// isResumed reports whether j continues from a position that its client had before. A temporary
// device without a saved position only starts at the present.
func (j *Join) isResumed() bool {
	isNewDevice := !j.Restored && j.isTemporary()
	return j.hasPosition() && !isNewDevice
}

// joinTemporary implements devices.Join for a temporary device.
func (d *devices) joinTemporary(l *loop, c *conn, s *subscription, j *Join) {
	sub := d.track(l, c, s, *j.holder)
	sub.confirmed = j.After
	if j.HasGap {
		sub.setSent(s.seen) // The next pong acknowledges the gap, so that it is reported once.
		d.schedule(l, sub.conn)
	}
	if j.DefaultDevice {
		Session{l, c}.Subscription(j.Key).UseDefaultDevice()
	}
}

// TemporaryHolder returns the temporary device whose position the subscription uses, and reports
// whether there is one.
func (s Subscription) TemporaryHolder() (message.Holder, bool) {
	if sub := s.findLive(); sub != nil {
		if pinged := s.l.devices.subs[subscriptionID{s.c.index, sub.ref}]; pinged != nil && pinged.temporary != nil {
			return *pinged.temporary, true
		}
	}
	return message.Holder{}, false
}

// UseDefaultDevice gives the subscription the effect of Join.DefaultDevice and Join.Pongs. It is
// for a client that gets its user after it has subscribed.
func (s Subscription) UseDefaultDevice() {
	holder, err := s.l.g.HolderOf(s.l.users.Of(s.c), message.Credential{}, message.DefaultDevice)
	sub := s.findLive()
	if err != nil || sub == nil {
		return
	}
	if pinged := s.l.devices.subs[subscriptionID{s.c.index, sub.ref}]; pinged != nil {
		pinged.holder = holder
	} else {
		s.l.devices.track(s.l, s.c, sub, holder)
	}
	s.l.g.cfg.Positions.Renew(s.key, holder, 0) // This registers the device, as in devices.Join.
}

// RenewPositions keeps the positions of a temporary device from expiring while it is connected. The
// protocol must call it every few minutes. Most calls do nothing.
func (s Session) RenewPositions() {
	d := &s.l.devices
	pc := d.conns[s.c.index]
	if pc == nil || time.Duration(s.Now()-pc.renewedAt)*tick < positionRenewal {
		return
	}
	pc.renewedAt = s.Now()
	for sub := range s.c.subscriptions() {
		if pinged := d.subs[subscriptionID{s.c.index, sub.ref}]; pinged != nil && pinged.temporary != nil {
			s.l.g.cfg.Positions.Confirm(pinged.key, *pinged.temporary, pinged.confirmed)
		}
	}
}

// leavingConn is the state of a connection that a drain disconnects after its last pong.
type leavingConn struct {
	marks      []pingMark // the marks of the subscriptions that the drain has ended
	pongs      uint32     // continues pingedConn.pongs
	retry      time.Duration
	isFlushing bool
}

// IsLeaving reports whether AwaitLastPong has taken over the disconnection of c.
func (d *devices) IsLeaving(c *conn) bool { return d.leaving[c.id] != nil }

// AwaitLastPong reports whether c has a temporary device. If so, it stops sending messages to c,
// and disconnects it with the reason Draining once its positions are saved.
func (d *devices) AwaitLastPong(l *loop, c *conn, retry time.Duration) bool {
	pc := d.conns[c.index]
	if pc == nil || !pc.isEager {
		return false
	}
	if len(pc.changed) > 0 {
		d.ping(l, c, pc)
	}
	marks := slices.DeleteFunc(slices.Clone(pc.marks), func(m pingMark) bool { return m.sub.hasEnded })
	id, leaving := c.id, &leavingConn{marks: marks, pongs: pc.pongs, retry: retry}
	d.leaving = with(d.leaving, id, leaving)
	l.inspector.ReportEnd(l, c, Draining, 0)
	l.subs.UnsubscribeAll(l, c)
	if len(marks) == 0 {
		d.flushAndDisconnect(l, id)
	} else {
		l.after(lastPongTimeout, func(l *loop) { d.flushAndDisconnect(l, id) })
	}
	return true
}

// handleLastPongs handles a pong of a connection for which IsLeaving is true.
func (d *devices) handleLastPongs(l *loop, c *conn) {
	leaving := d.leaving[c.id]
	for leaving.pongs++; len(leaving.marks) > 0 && leaving.marks[0].pong == leaving.pongs; leaving.marks = leaving.marks[1:] {
		leaving.marks[0].confirm(l)
	}
	if len(leaving.marks) == 0 {
		d.flushAndDisconnect(l, c.id)
	}
}

// flushAndDisconnect saves the positions, and then disconnects a leaving connection. The node to
// which the client turns cannot be relied on to ask a draining node for its positions.
func (d *devices) flushAndDisconnect(l *loop, id id) {
	leaving, g := d.leaving[id], l.g
	if leaving == nil || leaving.isFlushing {
		return
	}
	leaving.isFlushing = true

	disconnect := func(l *loop) {
		d.leaving = without(d.leaving, id)
		if c := l.find(id); c != nil {
			l.disconnect(c, Draining, leaving.retry)
		}
	}
	isStarted := g.askers.Run(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, lastPongTimeout)
		defer cancel()
		_ = g.cfg.Positions.Flush(ctx) // After a failure, the client gets some messages again.
		l.post(disconnect)
	})
	if !isStarted {
		l.post(disconnect)
	}
}
