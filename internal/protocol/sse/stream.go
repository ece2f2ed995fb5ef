package sse

import (
	"bytes"
	"cmp"
	"time"

	"gopush/internal/gateway"
)

// form is how a response looks.
type form interface {
	gateway.Encoding
	// begin begins the body.
	begin(dst []byte, positions []int64) []byte
	// gap appends a gap notice. If moved is not nil, it holds the client's new positions.
	gap(dst []byte, key string, first int64, moved []int64) []byte
	// end says that the subscription to key ends, or with an empty key that the response does. retry is how long to wait before another request; 0: it is not known.
	end(dst []byte, key, why string, retry time.Duration) []byte
	// ping returns what keeps proxies from closing a connection on which nothing else is sent.
	ping() []byte
}

// protocol is a response that goes on as long as its client listens.
type protocol struct{ form }

// stream is the state of such a connection.
type stream struct {
	head      []byte      // of the response; nil: it has been sent
	positions []int64     // in the order of the request's keys, also of those whose subscription has ended
	admitted  func() bool // of an administrator, who may lose the right to listen; nil: of a client

	// unreported holds, by key, the subscriptions whose position the gateway has replaced, for
	// example after a restore. The client keeps its old position until it has the gap notice.
	// Otherwise it would never get the notice if the connection broke in between.
	unreported map[string]position
}

// position is the client's position in one key. It holds the index of the key in the request, and a
// message ID.
type position struct {
	index uint16
	id    int64
}

// positionHeader is the response header with the positions at which the stream starts.
const positionHeader = "Gopush-Position"

// start appends the response headers and the beginning of the body.
func (st *stream) start(dst []byte, f form, positions []int64) []byte {
	dst = append(dst, bytes.TrimSuffix(st.head, []byte("\r\n"))...)
	dst = appendPositions(append(dst, positionHeader+": "...), positions)
	st.head = nil
	return f.begin(append(dst, "\r\n\r\n"...), positions)
}

// pause returns how long the connection may be left alone.
func (st *stream) pause() time.Duration {
	if st.admitted != nil {
		return checkEvery
	}
	return pingEvery
}

// at returns the positions: all messages of a key up to its position have been sent, or are not for the client.
func (st *stream) at(s gateway.Session) []int64 {
	s.Positions(st.positions)
	if st.unreported != nil {
		for _, p := range st.unreported {
			st.positions[p.index] = p.id
		}
	}
	return st.positions
}

const (
	pingEvery  = 25 * time.Second // many proxies close a connection on which nothing came for 30 s
	checkEvery = 5 * time.Second  // whether an administrator may still listen
	mostUnread = 5 * time.Minute  // after that the client has gone: until then a slow one may be reading what is in the system's buffers
	retryAfter = 5 * time.Second  // when a client may ask again that was refused for others: after a response that looks good a browser does so
)

// Joined sends the headers, and begins the body.
func (p protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, stays bool) {
	for i := range joins {
		if joins[i].Why != 0 {
			return dst, false
		}
	}
	st := s.State().(*stream)
	for i := range joins {
		if j := &joins[i]; j.Gone {
			if st.unreported == nil {
				st.unreported = make(map[string]position)
			}
			st.unreported[j.Key] = position{j.Ref, j.After}
		}
	}
	s.Listen()
	s.KeepAlive()
	s.SetDue(st.pause())
	return st.start(dst, p.form, st.at(s)), true
}

// Read ignores what comes: a request behind this one is never answered, since the response has no end.
func (protocol) Read(_ gateway.Session, in []byte, _ *gateway.Step) int { return len(in) }

// Gap tells of every gap, also between two messages.
func (p protocol) Gap(s gateway.Session, dst []byte, gap gateway.Gap) (notice []byte, stays bool) {
	st := s.State().(*stream)
	var moved []int64
	if _, ok := st.unreported[gap.Key]; ok {
		if delete(st.unreported, gap.Key); len(st.unreported) == 0 {
			st.unreported = nil
		}
		moved = st.at(s)
	}
	return p.gap(dst, gap.Key, gap.First, moved), true
}

// Ended ends the response with its last subscription.
func (p protocol) Ended(s gateway.Session, dst []byte, key string, why gateway.Reason) (notice []byte, stays bool) {
	if s.Subscriptions() == 1 {
		return dst, false
	}
	s.State().(*stream).at(s)
	return p.end(dst, key, why.Public(), 0), true
}

// Due has proxies see that the connection is in use, and ends it if its client may not listen any more.
func (p protocol) Due(s gateway.Session, do *gateway.Step) {
	st := s.State().(*stream)
	switch unread := s.Unread(); {
	case st.head != nil:
		do.Close = gateway.FirstPacketTimeout
		return
	case st.admitted != nil && !st.admitted():
		do.Close = gateway.Kicked
		return
	case unread == 0:
		s.Heard() // it takes what is sent to it
		do.Reply = append(do.Reply, p.ping()...)
	case unread > mostUnread:
		do.Close = gateway.Slow
		return
	}
	s.SetDue(st.pause())
}

// Bye ends the response.
func (p protocol) Bye(s gateway.Session, dst []byte, why gateway.Reason, retry time.Duration) []byte {
	st := s.State().(*stream)
	if st.head != nil {
		// The subscription was refused. The client reconnects with the position that it asked for.
		dst, retry = st.start(dst, p.form, st.positions), cmp.Or(retry, retryAfter)
	}
	return p.end(dst, "", why.Public(), retry)
}
