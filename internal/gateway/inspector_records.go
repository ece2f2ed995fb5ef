package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/records"
)

// The gateway reports to package records when a client subscribes, is refused, or stops
// subscribing. Operators can then find out later why a client did not get a message. Nothing is
// recorded per message.

// remembered is a set of flags that track what has been reported to package records about a
// connection.
type remembered uint8

const (
	// isShared means that package records has one entry for the connection itself, which the
	// connection's keys share.
	isShared   remembered = 1 << iota
	hasOthers             // it has subscriptions that are not recorded individually
	hasSkipped            // unstored messages were dropped, and that is not reported yet
	isWatching            // the client is an administrator who only observes a key; see Join.Watch
	// maximum number of a connection's keys that are recorded individually
	maxRecorded = records.MaxPositions
)

// recordID returns the number by which package records knows c.
func (l *loop) recordID(c *conn) uint64 { return uint64(l.id)<<32 | uint64(c.gen) }

// recordOf returns what package records keeps of c.
func (l *loop) recordOf(c *conn) records.Connection {
	o := l.origins[c.index]
	return records.Connection{ID: l.recordID(c), Address: l.peerAddr(c), Proxied: o.forwarded, Speaks: l.speech(c)}
}

// debugRefusals logs each refused subscription at the debug level.
func (l *loop) debugRefusals(c *conn, joins []Join) {
	log := l.g.cfg.Log
	for i := range joins {
		if j := &joins[i]; j.Why != 0 && log.Enabled(context.Background(), slog.LevelDebug) {
			log.Debug("subscription refused", "reason", j.Why.String(), "peer", l.peer(c), "key", j.Key, "err", j.Err)
		}
	}
}

// reportJoins reports the results of joins to package records.
func (l *loop) reportJoins(c *conn, joins []Join) {
	if len(joins) > 0 && joins[0].Watch {
		c.remembered |= isWatching
		return
	}
	r := l.g.cfg.Records
	if r == nil {
		return
	}
	count := c.count()
	for i := range joins {
		if j := &joins[i]; j.Why == 0 && !j.Again {
			count--
		}
	}
	known := records.Connection{}
	for i := range joins {
		j := &joins[i]
		if j.Why == 0 && j.Again {
			continue
		}
		if known.ID == 0 {
			known = l.recordOf(c)
		}
		if j.Why != 0 {
			r.Refuse(refusalOf(j, known.Address, known.Speaks, j.Why))
			continue
		}
		l.reportJoin(c, &known, j, count)
		count++
	}
}

// reportJoin reports the successful subscription j of c to package records. The argument "before"
// is the number of subscriptions that c already had.
func (l *loop) reportJoin(c *conn, known *records.Connection, j *Join, before int) {
	r, s := l.g.cfg.Records, l.subscriptionTo(c, subscriptionName{j.Key, j.Way == Pattern})
	if s == nil || s.how&recorded != 0 {
		return
	}
	to := records.Subscription{Key: j.Key, Token: uint32(s.tag >> 32), Resumed: j.Resume && !j.Now, From: s.seen}
	isOther := j.Way == Pattern || before >= maxRecorded
	if isOther {
		if c.remembered&hasOthers != 0 {
			return
		}
		c.remembered |= hasOthers
		to = records.Subscription{Token: to.Token}
	} else {
		s.how |= recorded
	}
	if c.remembered&isShared == 0 {
		if before == 0 && c.count() == 1 && !isOther {
			r.Begin(known, &to)
			return
		}
		r.Share(known, to.Token)
		c.remembered |= isShared
	}
	r.BeginFurther(known.ID, &to)
}

// reportEnd reports the end of all of c's subscriptions to package records, unless that has been
// done. The reason is 0 if c stays open. The argument "lost" is the number of bytes for c that were
// discarded without being queued.
//
// reportEnd must be called before the disconnect notice is sent, so that the count of
// unacknowledged bytes does not include the notice.
func (l *loop) reportEnd(c *conn, why Reason, lost int) {
	if l.g.cfg.Records == nil || c.first.how&recorded == 0 && c.remembered&isShared == 0 {
		return
	}
	r, how := l.g.cfg.Records, l.endOf(c, why, lost)
	if c.remembered&isShared == 0 {
		r.End(l.recordID(c), &how, l.positionOf(c, &c.first))
		c.first.how &^= recorded
		c.remembered = 0
		return
	}
	var at []records.Position
	for s := range c.subscriptions() {
		if s.how&recorded != 0 && len(at) < maxRecorded {
			at = append(at, l.positionOf(c, s))
		}
		s.how &^= recorded
	}
	r.EndAll(l.recordID(c), &how, at)
	c.remembered = 0
}

// reportLeft reports to package records that the subscription s ends while c stays open.
func (l *loop) reportLeft(c *conn, s *subscription, why Reason) {
	if s.how&recorded == 0 {
		return
	}
	how := l.endOf(c, why, 0)
	l.g.cfg.Records.End(l.recordID(c), &how, l.positionOf(c, s))
	s.how &^= recorded
}

func (l *loop) positionOf(c *conn, s *subscription) records.Position {
	return records.Position{Key: l.groups.At(s.ref).channel.Key(), Sent: s.seen, Confirmed: l.confirmed(c)}
}

// confirmed returns Record.Confirmed for c's only subscription. It returns 0 if c has several
// subscriptions or its protocol has no acknowledgements.
func (l *loop) confirmed(c *conn) int64 {
	if p, ok := l.protocolOf(c).(Confirming); ok && len(c.further()) == 0 {
		return p.Confirmed(Session{l, c})
	}
	return 0
}

func (l *loop) endOf(c *conn, why Reason, lost int) records.End {
	reason := records.Unsubscribed
	if why != 0 {
		reason = why.String()
	}
	unsent, unacknowledged := l.underWay(c, lost)
	end := records.End{
		Reason: reason, Lasted: time.Duration(l.seconds()-c.since) * tick, Unsent: unsent, Unacknowledged: unacknowledged, Skipped: c.remembered&hasSkipped != 0,
	}
	if why == HeartbeatTimeout {
		end.Silent = Session{l, c}.Idle()
	}
	return end
}

// underWay returns how many bytes for c have not been written to the socket, and how many the
// client's machine has not acknowledged. The second number includes the first, and is -1 if it is
// not known.
func (l *loop) underWay(c *conn, lost int) (unsent, unacknowledged int) {
	unsent = lost + c.out.length()
	if c.flags&batched != 0 {
		unsent += len(l.batch[c.place].Bytes)
	}
	if unacknowledged = l.engine(c).unacknowledged(c); unacknowledged >= 0 {
		unacknowledged += unsent
	}
	return unsent, unacknowledged
}

// record returns the current state of c's subscription to key. It omits the fields that only
// package records knows.
func (l *loop) record(c *conn, key string) records.Record {
	known := l.recordOf(c)
	r := records.Record{
		Connection: known.ID, Address: known.Address, Proxied: known.Proxied, Speaks: known.Speaks, Open: true,
		Began: l.start.Add(time.Duration(c.since) * tick).UTC(), After: records.AfterUnknown, Skipped: c.remembered&hasSkipped != 0,
	}
	r.Unsent, r.Unacknowledged = l.underWay(c, 0)
	// The subscription may have ended since the scan found c.
	if s := l.subscriptionTo(c, subscriptionName{name: key}); s != nil {
		r.Sent, r.Token, r.Confirmed = s.seen, uint32(s.tag>>32), l.confirmed(c)
	}
	return r
}

// ReportRefusal tells package records that the client was refused because of its token, and logs
// err at the debug level. The slice "keys" lists the keys that the token names. It is empty if the
// keys that the client wanted are not known.
func (s Session) ReportRefusal(keys []string, token string, why Reason, err error) {
	if log := s.l.g.cfg.Log; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("token refused", "reason", why.String(), "peer", s.l.peer(s.c), "err", err)
	}
	r := s.l.g.cfg.Records
	if r == nil {
		return
	}
	if len(keys) == 0 {
		keys = []string{""}
	}
	known := s.l.recordOf(s.c)
	for _, key := range keys[:min(len(keys), maxRecorded)] {
		r.Refuse(refusalOf(&Join{Key: key, Token: token, Err: err}, known.Address, known.Speaks, why))
	}
}

// reportRefusal logs and records that a client was refused before its connection was handed to an
// event loop. If some of the joins have their own reason in Join.Why, only those joins are logged.
func (g *Gateway) reportRefusal(from netip.AddrPort, p Protocol, joins []Join, why Reason) {
	speaks := ""
	if g.naming != nil {
		speaks = g.naming(p, false)
	}
	checked := slices.ContainsFunc(joins, func(j Join) bool { return j.Why != 0 })
	for i := range joins {
		j := &joins[i]
		reason := cmp.Or(j.Why, why)
		if j.Why != 0 || !checked {
			g.cfg.Log.Debug("subscription refused", "reason", reason.String(), "peer", from, "key", j.Key, "err", j.Err)
		}
		if g.cfg.Records != nil {
			g.cfg.Records.Refuse(refusalOf(j, from, speaks, reason))
		}
	}
}

// refusalOf describes a refused subscription for package records.
func refusalOf(j *Join, from netip.AddrPort, speaks string, why Reason) *records.Refusal {
	return &records.Refusal{Key: j.Key, Address: from, Speaks: speaks, Token: j.Token, Reason: why.String(), Err: j.Err}
}
