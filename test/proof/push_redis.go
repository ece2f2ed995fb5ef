package proof

import (
	"context"
	"errors"
	"strings"

	"gopush/internal/message"
)

// pushXAdd pushes with XADD and EXPIRE, or with PUBLISH if the message is unstored. See
// docs/features/redis.md.
func pushXAdd(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (id int64, err error) {
	if !m.stored {
		return pushPublish(ctx, p, n, key, m)
	}
	args := []string{"XADD", key.name}
	if m.idempotencyKey != "" {
		args = append(args, "IDMP", "proof", m.idempotencyKey)
	}
	v, err := p.callRedis(ctx, n, append(args, "EXPIRE", decimal(int64(m.expire)), "*", "msg", m.payload())...)
	if err != nil {
		return 0, err
	}
	return message.ParseID(v.text)
}

// pushPublish pushes with PUBLISH, which returns no message ID. See docs/features/redis.md.
func pushPublish(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (id int64, err error) {
	_, err = p.callRedis(ctx, n, "PUBLISH", key.name, m.payload())
	return 0, err
}

// callRedis sends a command to a node. It opens a connection if needed, and reuses the connection
// until an error breaks it.
func (p *pusher) callRedis(ctx context.Context, n *Node, args ...string) (respValue, error) {
	c, err := p.connTo(ctx, n)
	if err != nil {
		return respValue{}, unsentError{err.Error()}
	}
	ended := context.AfterFunc(ctx, func() { c.Close() })
	v, err := c.call(args...)
	if !ended() && err == nil {
		err = context.Cause(ctx)
	}
	if refusal := replyError(""); errors.As(err, &refusal) {
		return v, classifyRedisError(string(refusal))
	}
	if err != nil {
		c.Close()
		delete(p.conns, n)
	}
	return v, err
}

// classifyRedisError classifies an error reply as refusedError, unexpectedError or an unknown
// outcome.
func classifyRedisError(text string) error {
	switch {
	case strings.HasPrefix(text, "ERR nothing was done"):
		return refusedError{text}
	case strings.HasPrefix(text, "ERR it may or may not"):
		return replyError(text)
	}
	return unexpectedError{text}
}

func (p *pusher) connTo(ctx context.Context, n *Node) (*clientConn, error) {
	if c := p.conns[n]; c != nil {
		return c, nil
	}
	c, err := p.r.cfg.Topology.connect(context.WithoutCancel(ctx), n.Admin, p.rng)
	if err != nil {
		return nil, err
	}
	if err := c.authenticate(p.r.cfg.Topology.APIKey); err != nil {
		c.Close()
		return nil, err
	}
	p.conns[n] = c
	return c, nil
}
