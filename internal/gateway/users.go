package gateway

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync"

	"gopush/internal/message"
)

// UserObserver is notified when a user's first connection to this node opens, and when the last
// one closes. For each user the calls alternate, beginning with Online, and the last call of
// Offline happens before Gateway.Run returns.
//
// The methods are called under the lock of an event loop, so they must not block or call the
// Gateway. Calls for different users may be concurrent.
type UserObserver interface {
	Online(user string)
	Offline(user string)
}

// CloseCode tells a client why it was disconnected, in protocols that have such codes. The zero
// value stands for the protocol's default.
type CloseCode struct {
	Code int
	Text string
}

// Limits of a CloseCode that a backend chooses. Centrifuge SDKs accept the codes in this range. The
// text must fit into a WebSocket close frame (RFC 6455, section 5.5).
const (
	MinCloseCode      = 3000
	MaxCloseCode      = 4999
	MaxCloseTextBytes = 123
)

// users is the part of a loop that knows the identities of its connections. They are kept in maps
// by connection index, so that connections without an identity use no memory for it.
type users struct {
	identified map[uint32]*identifiedConn
	closeCodes map[uint32]CloseCode // has entries only for connections that are closing
}

// identifiedConn is the identity of a connection, and the connection's entry in the userIndex.
type identifiedConn struct {
	identity   message.Identity // owned by the loop
	number     uint64           // Session.Number; never changes
	prev, next *identifiedConn  // the user's other connections; guarded by userShard.mu
}

// SetIdentity sets or replaces the identity of the connection. If the identity has been revoked
// since the caller checked the client's credential, the connection is closed shortly afterwards.
// The same happens if the user has too many connections, and the current Step is then dropped.
func (s Session) SetIdentity(identity message.Identity) { s.l.users.set(s.l, s.c, identity) }

// Identity returns the value last passed to SetIdentity, or the zero value.
func (s Session) Identity() message.Identity {
	if entry := s.l.users.identified[s.c.index]; entry != nil {
		return entry.identity
	}
	return message.Identity{}
}

// User returns the user of the connection, or "" if the client is anonymous.
func (s Session) User() string { return s.l.users.Of(s.c) }

// ClientID returns the ID by which clients and backends know the connection. It is unique in a
// cluster, and is not a secret.
func (s Session) ClientID() string { return s.l.g.ClientID(s.Number()) }

// ClientID returns the Session.ClientID of the connection with the given Session.Number.
func (g *Gateway) ClientID(number uint64) string {
	// Scramble the number, so that the ID does not show at a glance how many connections the node
	// has. Each step is reversible, so different numbers still give different IDs.
	number = (number ^ g.users.clientKey) * 0x9e3779b97f4a7c15
	number ^= number >> 32
	var id [32]byte
	return string(strconv.AppendUint(append(id[:0], g.users.clientPrefix...), number, 36))
}

// CloseForGood closes the connection with the reason Disconnected, which tells the client not to
// reconnect. The requests in progress are not answered. It is for the callbacks of Gateway.Visit
// and Gateway.VisitUser.
func (s Session) CloseForGood(code CloseCode) {
	if u := &s.l.users; code != (CloseCode{}) && !s.c.isClosing() {
		u.closeCodes = with(u.closeCodes, s.c.index, code)
	}
	s.Close(Disconnected)
}

// CloseCode returns the value that was passed to CloseForGood, or the zero value.
func (s Session) CloseCode() CloseCode { return s.l.users.closeCodes[s.c.index] }

// VisitUser calls f for each open connection of user on this node, of any protocol. f runs under
// the lock of the connection's loop and must not block. The calls are not concurrent, and there are
// none after VisitUser has returned. If ctx ends, some connections are left out, and VisitUser
// returns the error of ctx. Anonymous connections are never visited.
func (g *Gateway) VisitUser(ctx context.Context, user string, f func(Session)) error {
	return g.VisitSessions(ctx, g.users.Numbers(user), func(s Session) {
		if s.User() == user {
			f(s)
		}
	})
}

// VisitSessions is like VisitUser, for the open connections with the given Session.Number.
func (g *Gateway) VisitSessions(ctx context.Context, numbers []uint64, f func(Session)) error {
	byLoop := map[*loop][]id{}
	for _, number := range numbers {
		loopIndex, id := parseNumber(number)
		byLoop[g.loops[loopIndex]] = append(byLoop[g.loops[loopIndex]], id)
	}
	var calling sync.Mutex
	defer calling.Lock() // Wait for a call of f in progress, and prevent later calls.
	for l, ids := range byLoop {
		_, ok := askLoop(ctx, l, func(l *loop, done chan<- struct{}) {
			l.visitEach(ids, func(c *conn) {
				if calling.TryLock() {
					defer calling.Unlock()
					f(Session{l, c})
				}
			}, func() { done <- struct{}{} })
		})
		if !ok {
			return ctx.Err()
		}
	}
	return nil
}

// Of returns the user of c, or "".
func (u *users) Of(c *conn) string {
	if entry := u.identified[c.index]; entry != nil {
		return entry.identity.User
	}
	return ""
}

// LogAttr returns the user of c for a log line. For an anonymous client it returns the empty
// attribute, which is not logged.
func (u *users) LogAttr(c *conn) slog.Attr {
	if user := u.Of(c); user != "" {
		return slog.String("user", user)
	}
	return slog.Attr{}
}

func (u *users) set(l *loop, c *conn, identity message.Identity) {
	entry := u.identified[c.index]
	if entry == nil {
		if identity == (message.Identity{}) {
			return
		}
		entry = &identifiedConn{number: Session{l, c}.Number()}
		u.identified = with(u.identified, c.index, entry)
	}
	if entry.identity.User == identity.User {
		// Keep the copy of the string that userIndex.Add has made.
		identity.User = entry.identity.User
	} else {
		u.Leave(l, c)
		if identity.User != "" && !c.isClosing() {
			identity.User = u.enter(l, c, identity.User)
		}
	}
	l.memory.Resize(c, len(entry.identity.Info), len(identity.Info))
	entry.identity = identity
	l.subs.Rooms.NoteIdentity(l, c)
	u.closeIfRevoked(l, c, identity)
}

// closeIfRevoked closes c if its identity has been revoked. It handles a revocation that happens
// during connection setup. The revoking code first records the revocation and then looks up the
// user's connections, whereas c first enters the userIndex and is then checked here. So either that
// lookup finds c, or this check finds the revocation.
func (u *users) closeIfRevoked(l *loop, c *conn, identity message.Identity) {
	if identity.User == "" || l.g.cfg.Access.AcceptIdentity(identity) {
		return
	}
	// The protocol is in the middle of a request, so the connection is closed in the next turn.
	ids := []id{c.id}
	l.post(func(l *loop) { l.disconnectEach(ids, Disconnected) })
}

// Leave removes c from the userIndex, if it is still there. The connection keeps its identity.
func (u *users) Leave(l *loop, c *conn) {
	if entry := u.identified[c.index]; entry != nil && entry.identity.User != "" {
		l.g.users.Remove(entry.identity.User, entry)
	}
}

// Remove forgets c, which is being removed from the loop.
func (u *users) Remove(l *loop, c *conn) {
	u.Leave(l, c)
	u.identified = without(u.identified, c.index)
	u.closeCodes = without(u.closeCodes, c.index)
}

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
