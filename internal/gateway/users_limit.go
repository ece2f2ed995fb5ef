package gateway

import "net/http"

var errUserLimit = &Refusal{
	http.StatusTooManyRequests, UserLimit.String(),
	"the user has reached max_connections_per_user; close another connection first", addressRetry, UserLimit,
}

// enter adds c to the connections of user, and returns the copy of the ID that c must keep. If the
// user has reached Limits.MaxPerUser, c is closed instead, and starts no further request.
func (u *users) enter(l *loop, c *conn, user string) string {
	limit := 0
	if c.kind() == Public {
		limit = l.g.limits.Load().MaxPerUser
	}
	kept, ok := l.g.users.Add(user, u.identified[c.index], limit)
	if !ok {
		l.g.refusals.Log(UserLimit, l.peers.AddrText(l, c), "user", user)
		// The protocol is in the middle of a request, so the connection is closed afterwards.
		c.ensureRequestState().why = UserLimit
		ids := []id{c.id}
		l.post(func(l *loop) { l.disconnectEach(ids, UserLimit) })
	}
	return kept
}

// exceedsUserLimit reports whether c is about to be closed because of Limits.MaxPerUser. The
// request that has named the user must then have no effect.
func (c *conn) exceedsUserLimit() bool {
	p := c.requestState()
	return p != nil && p.why == UserLimit
}
