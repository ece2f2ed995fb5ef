package link

import (
	"context"
	"fmt"
	"sync"
)

// Visit opens a link for a few requests to a process that is not a peer, such as a standby. The
// link carries no messages, and neither end's Handler learns of it. ctx limits only the handshake.
// The caller must call closeLink.
func (ls *Links) Visit(ctx context.Context, p Peer) (l *Link, closeLink func(), err error) {
	l = newLink(ls, p.Name)
	l.isVisit = true
	r := l.dialAll(ctx, p.Addrs)
	if r.err != nil {
		return nil, nil, fmt.Errorf("node %s: %w", p.Name, r.err)
	}
	d := r.conn
	d.setPeer(r.hello)
	l.current.Store(d)

	var wg sync.WaitGroup
	wg.Go(func() {
		reason := d.exchangeFrames(context.WithoutCancel(ctx), d.readLoop)
		d.failAll(reason)
	})
	return l, func() {
		d.in.conn.Close()
		wg.Wait()
	}, nil
}

// serveVisit answers the requests of a link that Links.Visit has opened.
func (a *acceptedConn) serveVisit(ctx context.Context) {
	_ = a.exchangeFrames(ctx, a.readRequests)
	a.requests.Wait()
}

// readRequests handles the commands of a visit until an error occurs. A visitor is not in the sink,
// so it may not follow keys or push.
func (a *acceptedConn) readRequests() error {
	a.updateLimits()
	for {
		args, err := a.in.next()
		switch {
		case err != nil:
			return err
		case args == nil: // No complete command is buffered.
			err = a.in.fill()
		case isVisitCommand(string(args[0])):
			err = a.handleCommand(string(args[0]), args[1:])
		default:
			err = malformedError("%s during a visit", quoteUntrusted(string(args[0])))
		}
		if err != nil {
			return err
		}
	}
}

func isVisitCommand(name string) bool {
	return name == "INQUIRE" || name == "KICK" || name == "REVOKED" || name == "BEAT"
}
