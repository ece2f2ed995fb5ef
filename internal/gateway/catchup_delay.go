package gateway

import "time"

// Delay holds back the messages of key for the duration d. Some clients handle the answer to a
// subscribe request on another thread, and could otherwise see messages before that answer.
// Protocol.Joined may call Delay for a Join that has Resume set.
func (s Session) Delay(key string, d time.Duration) {
	if sub := s.l.subs.ByName(s.c, subscriptionName{name: key}); sub != nil {
		s.l.catchUp.delay(s.l, s.c, s.c.catchUpOf(sub.ref), d)
	}
}

// ShortenDelays shortens each delay that Delay has set on the connection, so that it ends within d.
func (s Session) ShortenDelays(d time.Duration) {
	for r := s.c.firstCatchUp(); r != nil; r = r.next {
		if r.isDelayed() && time.Until(r.earliest) > d {
			s.l.catchUp.delay(s.l, s.c, r, d)
		}
	}
}

// delay lets r read no page for the duration d, and then continues the catch-ups of c.
func (cu *catchUps) delay(l *loop, c *conn, r *catchUp, d time.Duration) {
	id := c.id
	r.earliest = time.Now().Add(d)
	l.after(d, func(l *loop) {
		if c := l.find(id); c != nil {
			l.catchUp.Advance(l, c)
		}
	})
}

func (r *catchUp) isDelayed() bool { return !r.earliest.IsZero() && time.Now().Before(r.earliest) }
