// Package client speaks the protocols of subscribers over a given connection. It expects each
// payload to be a result of FormatPayload.
package client

import (
	"math"
	"net"
	"strconv"
	"strings"
)

// A Handler receives the events of a subscription.
type Handler interface {
	OnSubscribed()
	OnMessage(id int64, number int)
	OnGap()
	// OnPong is called before a pong is sent. For a device, the pong acknowledges all earlier events.
	OnPong()
}

// A Subscription is the state that a client keeps between its connections.
type Subscription struct {
	Key, Token string
	Handler    Handler
	// Device is the name under which the nodes save the position, or "". The client's own position
	// takes precedence. Only Centrifuge supports devices.
	Device string

	// HasPosition means that the next connection resumes after the ID Position.
	HasPosition bool
	Position    int64
	epoch       string // a part of Centrifuge's position
}

// A Protocol is a way to subscribe.
type Protocol struct {
	Name string
	// Read subscribes, and returns why a subscription has ended. The caller closes the connection.
	// Only Centrifuge supports several subscriptions, which must have the same token.
	Read func(net.Conn, []*Subscription) error
}

// These are the protocols. TCP and Redis get no position from the node when they subscribe. Redis
// sends no token, and cannot report gaps.
var (
	TCP        = &Protocol{"tcp", single(readTCP)}
	Redis      = &Protocol{"xread", single(readRedis)}
	Lines      = &Protocol{"lines", single(readLines)}
	Centrifuge = &Protocol{"centrifuge", readCentrifuge}
)

func single(read func(*Subscription, net.Conn) error) func(net.Conn, []*Subscription) error {
	return func(conn net.Conn, subs []*Subscription) error { return read(subs[0], conn) }
}

// FormatPayload returns the number in JSON, padded with the given number of zeros after its point.
func FormatPayload(number, padding int) string {
	if padding == 0 {
		return strconv.Itoa(number)
	}
	return strconv.Itoa(number) + "." + strings.Repeat("0", padding)
}

// ParsePayload returns the number in a result of FormatPayload. For other text, it returns a number
// that no push has.
func ParsePayload(payload string) int {
	whole, _, _ := strings.Cut(payload, ".")
	number, err := strconv.ParseUint(whole, 10, 31)
	if err != nil {
		return math.MaxInt
	}
	return int(number)
}

func (s *Subscription) confirmAt(position int64) {
	s.HasPosition, s.Position = true, position
	s.Handler.OnSubscribed()
}

func (s *Subscription) receive(id int64, payload string) {
	s.Position = id
	s.Handler.OnMessage(id, ParsePayload(payload))
}
