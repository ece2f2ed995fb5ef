package gateway

import (
	"context"

	"gopush/internal/message"
)

// Proof returns the kind of credential with which the client has subscribed to key. It returns
// message.NoProof if the client has not subscribed.
func (s Session) Proof(key string) message.Proof {
	if sub := s.l.subs.ByName(s.c, subscriptionName{name: key}); sub != nil {
		return message.ProofOf(sub.tag)
	}
	return message.NoProof
}

// Subscriber describes a subscription to Gateway.EndForbidden.
type Subscriber struct {
	Key   string
	User  string // empty unless the subscription was made with a credential
	Proof message.Proof
	Reads bool // a blocking read waits on the key
}

// Rights returns whether a subscriber may stay, and whether it may get joins and leaves.
type Rights func(Subscriber) (stays, getsNotices bool)

// EndForbidden applies new rights to the subscriptions on public listeners, and returns how many it
// has ended. It leaves out the connections of the protocol "except". The event loops call the
// function "rights", so that function must not block.
func (g *Gateway) EndForbidden(ctx context.Context, except Protocol, rights Rights) (ended int) {
	skipped := g.protocols.number(except)
	for _, l := range g.loops {
		n, _ := askLoop(ctx, l, func(l *loop, done chan<- int) {
			n := 0
			l.visitConns(func(c *conn) int {
				work := c.numSubscriptions()
				if work > 0 && c.kind() == Public && c.protocol != skipped {
					n += l.tokens.endForbidden(l, c, rights)
				}
				return work
			}, func() { done <- n })
		})
		ended += n
	}
	return ended
}

func (tc *tokenChecker) endForbidden(l *loop, c *conn, rights Rights) int {
	var forbidden []string
	for s := range c.subscriptions() {
		sub := Subscriber{Key: l.subs.NameOf(s.ref).name, Proof: message.ProofOf(s.tag), Reads: s.kinds&follows != 0}
		// Count the user only if the subscription was made with a credential. Otherwise the
		// subscription would keep the user's rights after the user's credential has ended.
		if s.tag != 0 {
			sub.User = Session{l, c}.User()
		}
		if stays, getsNotices := rights(sub); !stays {
			forbidden = append(forbidden, sub.Key)
		} else if session := (Session{l, c}); !getsNotices && session.HasNotices(sub.Key) {
			session.StopNotices(sub.Key)
		}
	}
	for _, key := range forbidden {
		Session{l, c}.End(key, TokenRefused)
	}
	return len(forbidden)
}
