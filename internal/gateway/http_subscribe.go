package gateway

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"gopush/internal/fair"
	"gopush/internal/wire/proxy"
)

// Subscribe has a client that sent a request to net/http subscribe, and speak p from then on: p's Joined begins the response. state is what
// Session.State returns. The connection belongs to the gateway then. Otherwise the error is a *Refusal, or says that the client has gone.
func (ln *Listener) Subscribe(w http.ResponseWriter, r *http.Request, p Protocol, state any, joins []Join) error {
	err := ln.begin(w, r, func(from fair.Address) error {
		checked, err := ln.g.checkAll(r.Context(), from, joins)
		if checked != nil {
			joins = checked
		}
		return err
	}, func(l *loop, c *conn) { l.beginWith(c, p, state, joins) })
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) {
		ln.g.reportRefusal(ln.g.clientOf(r), p, joins, refusal.why)
	}
	return err
}

// clientOf returns the address that r comes from; not valid: it is not known.
func (g *Gateway) clientOf(r *http.Request) netip.AddrPort {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	peer = unmapped(peer)
	limits := g.limits.Load()
	if !limits.trustsProxy(peer.Addr()) {
		return peer
	}
	client, forwarded, err := proxy.Client(peer.Addr(), r.Header, limits.trustsProxy)
	switch {
	case err != nil || forwarded && !client.IsValid():
		return netip.AddrPort{}
	case forwarded:
		return netip.AddrPortFrom(client, 0)
	}
	return peer
}

// Open has a client that sent a request to net/http speak p. head begins the response, and first is its first request. Errors are those of Subscribe.
func (ln *Listener) Open(w http.ResponseWriter, r *http.Request, p Protocol, state any, head, first []byte) error {
	return ln.begin(w, r, func(from fair.Address) error {
		if hint, why := ln.g.unwelcome(from); why != 0 {
			return comeBack(hint, why)
		}
		return nil
	}, func(l *loop, c *conn) {
		l.speak(c, p)
		c.more().state = state
		l.engine(c).keepAlive(c)
		l.send(c, head, 0)
		l.input(c, first)
	})
}

// begin takes the connection of r back from net/http, if its client may connect and check allows it, and has a loop begin with it.
func (ln *Listener) begin(w http.ResponseWriter, r *http.Request, check func(from fair.Address) error, begin func(*loop, *conn)) error {
	o, err := ln.judge(r)
	if err == nil {
		err = check(ln.addressOf(r, &o))
	}
	if err == nil {
		err = ln.takeBack(w, o, begin)
	}
	if err != nil {
		ln.g.discount(&o)
	}
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) {
		ln.g.Stats.Closed[refusal.why].Add(1)
	}
	return err
}

// StreamHead returns the head of a response that ends with its connection: in chunks, messages could not be shared by connections. It adds to h.
func StreamHead(h http.Header, contentType string) []byte {
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Accel-Buffering", "no") // nginx would keep messages back
	h.Set("Connection", "close")
	h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	var b bytes.Buffer
	b.WriteString("HTTP/1.1 200 OK\r\n")
	_ = h.Write(&b) // a buffer takes everything
	b.WriteString("\r\n")
	return b.Bytes()
}

// judge returns where r comes from, or why its client may not connect.
func (ln *Listener) judge(r *http.Request) (o origin, err error) {
	if err := ln.g.CheckOrigin(r); err != nil {
		return o, err
	}
	o, refused := ln.g.forwardedFor(r, requestPeer(r))
	if refused != nil {
		return o, refused
	}
	return o, nil
}

// addressOf returns what the client of r, which comes from o, shares its part of what has a bound with.
func (ln *Listener) addressOf(r *http.Request, o *origin) fair.Address {
	if o.client != (fair.Address{}) {
		return o.client
	}
	return fair.AddressOf(requestPeer(r))
}

// beginWith has c speak p, and subscribe.
func (l *loop) beginWith(c *conn, p Protocol, state any, joins []Join) {
	l.speak(c, p)
	c.more().state = state
	from := len(l.calls.answers)
	l.checkFirst(c, joins)
	l.sendAnswers(c, from)
	l.arrange(c, nil)
}

// checkAll checks the tokens of a client, and that its keys are near. It waits for that.
func (g *Gateway) checkAll(ctx context.Context, from fair.Address, joins []Join) ([]Join, error) {
	if hint, why := g.unwelcome(from); why != 0 {
		return nil, comeBack(hint, why)
	}
	done := make(chan []Join, 1)
	g.joining.begin(from)
	queued := g.pool.runFor(from, func() {
		defer g.joining.end(from)
		checked := append([]Join(nil), joins...) // the caller may be gone
		g.check(from, checked)
		done <- checked
	})
	if !queued {
		g.joining.end(from)
		return nil, &Refusal{http.StatusServiceUnavailable, "busy", "too many requests wait, try again later", time.Second, AuthFailed}
	}
	select {
	case checked := <-done:
		return checked, refusalOfAny(checked)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// refusalOfAny returns why one of joins is refused, or nil.
func refusalOfAny(joins []Join) error {
	for i := range joins {
		switch j := &joins[i]; j.Why {
		case 0:
		case TokenRefused, KeyUnknown:
			return &Refusal{http.StatusForbidden, "token", "the token for this key is missing, wrong or expired", 0, j.Why}
		case WrongNode:
			return &Refusal{http.StatusMisdirectedRequest, "wrong_node", j.Err.Error(), 0, WrongNode}
		default:
			return &Refusal{http.StatusServiceUnavailable, "unavailable", "the token cannot be checked now, try again later", time.Second, AuthFailed}
		}
	}
	return nil
}

// Feed gives a connection bytes of its client that came in another way. number is what Session.Number returned, and isClient judges the state of the connection.
// It reports whether there is such a connection.
func (g *Gateway) Feed(ctx context.Context, number uint64, isClient func(state any) bool, b []byte) (found bool) {
	nth, id := parseNumber(number)
	if nth >= len(g.loops) {
		return false
	}
	found, _ = ask(ctx, g.loops[nth], func(l *loop, found chan<- bool) {
		c := l.find(id)
		isThere := c != nil && c.state == open && isClient(Session{l, c}.State())
		if isThere && c.unread() > 0 && c.unread()+len(b) > l.g.limits.Load().MaxPendingBytes {
			l.dismiss(c, Memory, 0)
		} else if isThere {
			l.input(c, b)
		}
		found <- isThere
	})
	return found
}
