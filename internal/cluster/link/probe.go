package link

import (
	"context"
	"errors"

	"gopush/internal/wire/resp"
)

// A probe is a connection that ends after the handshake. It shows which process listens at an
// address.

// ProbeSelf connects to addr, where a node with this node's name is expected, and reports whether
// the process that answers is this process. It returns an error if no node with this name completes
// a handshake there.
func (ls *Links) ProbeSelf(ctx context.Context, addr string) (isSelf bool, err error) {
	self := ls.cfg.Self()
	h, err := ls.probe(ctx, addr, self.Name)
	return h.Instance == self.Instance, err
}

// probe returns the Hello of the node at addr, which must have the given name. It closes the
// connection after the handshake.
func (ls *Links) probe(ctx context.Context, addr, name string) (h wireHello, err error) {
	for _, secret := range ls.secrets.candidates(name) {
		h, err = ls.probeWith(ctx, addr, name, secret)
		if !errors.Is(err, errSecret) {
			break
		}
	}
	return h, err
}

func (ls *Links) probeWith(ctx context.Context, addr, name string, secret []byte) (wireHello, error) {
	conn, err := ls.openConn(ctx, addr)
	if err != nil {
		return wireHello{}, err
	}
	defer conn.Close()
	e := endpoint{links: ls, kind: commandFrame}
	e.in = input{conn: conn, parse: resp.ParsePush, limits: handshakeLimits(), beat: ls.cfg.Beat}
	const isProbe = true
	return e.dialHandshake(ctx, name, secret, isProbe)
}

// isSelf reports whether peer is this very process, which has dialled itself in ProbeSelf.
func (ls *Links) isSelf(peer Hello) bool {
	self := ls.cfg.Self()
	return peer.Name == self.Name && peer.Instance == self.Instance
}
