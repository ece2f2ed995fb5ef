package centrifuge

import (
	"math"
	"time"

	"gopush/internal/gateway"
)

// A connection has one timer, gateway.Session.SetDue. It is set for the next ping, or for the next
// expiry of the connection or of a subscription if that comes first.

// Due sends a ping, and handles whatever has expired. It closes the connection if the client has
// not sent connect, or has not answered the previous ping.
func (p *Protocol) Due(s gateway.Session, do *gateway.Step) {
	c := s.State().(*client)
	if !c.isConnected {
		do.Close = gateway.FirstPacketTimeout
		return
	}
	if p.expire(s, c, do); do.Close == 0 && s.Now() >= s.Period() {
		p.ping(s, c, do)
	}
	if do.Close == 0 {
		c.schedule(s)
	}
}

func (p *Protocol) ping(s gateway.Session, c *client, do *gateway.Step) {
	// While the connection's input is held, the answer to the last ping may be among that input.
	if c.pinged && s.UnreadFor() == 0 && !s.IsInputHeld() || s.UnreadFor() > maxUnreadTime {
		do.Close = gateway.HeartbeatTimeout
		return
	}
	switch {
	case !c.format.isFrame():
		s.ResetIdle()
	case !c.pinged || !s.IsInputHeld():
		c.pinged, c.pingPosition = true, s.Position()
	}
	if c.keepAlive == emptyPush {
		do.Reply = c.format.appendReply(do.Reply, &reply{Push: &push{}})
	} else {
		do.Reply = c.appendPing(do.Reply)
	}
	setNextPing(s, p.cfg.Ping)
}

// setNextPing sets the time of the next ping. The caller must then call client.schedule.
func setNextPing(s gateway.Session, after time.Duration) {
	s.SetPeriod(s.Now() + uint32(after/time.Second))
}

// schedule sets the connection's timer.
func (c *client) schedule(s gateway.Session) {
	wait := time.Duration(int64(s.Period())-int64(s.Now())) * time.Second
	if next := c.nextExpiry(); next != math.MaxInt64 {
		wait = min(wait, time.Until(time.Unix(next, 0)))
	}
	s.SetDue(max(wait, time.Millisecond))
}
