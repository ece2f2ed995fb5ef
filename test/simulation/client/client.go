// Package client speaks the protocols of subscribers over a given connection. It expects each
// payload to be a number.
package client

import "net"

// A Handler receives the events of a subscription.
type Handler interface {
	OnSubscribed()
	OnMessage(id int64, payload int)
	OnGap()
}

// A Subscription is the state that a client keeps between its connections.
type Subscription struct {
	Key, Token string
	Handler    Handler

	// HasPosition means that the next connection resumes after the ID Position.
	HasPosition bool
	Position    int64
	epoch       string // a part of Centrifuge's position
}

// A Protocol is a way to subscribe.
type Protocol struct {
	Name string
	// Read subscribes, and returns why the subscription has ended. The caller closes the
	// connection.
	Read func(*Subscription, net.Conn) error
}

// These are the protocols. TCP and Redis get no position from the node when they subscribe. Redis
// sends no token, and cannot report gaps.
var (
	TCP        = &Protocol{"tcp", readTCP}
	Redis      = &Protocol{"xread", readRedis}
	Lines      = &Protocol{"lines", readLines}
	Centrifuge = &Protocol{"centrifuge", readCentrifuge}
)

func (s *Subscription) confirmAt(position int64) {
	s.HasPosition, s.Position = true, position
	s.Handler.OnSubscribed()
}

func (s *Subscription) receive(id int64, payload int) {
	s.Position = id
	s.Handler.OnMessage(id, payload)
}
