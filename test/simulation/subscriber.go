package simulation

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/test/simulation/client"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/ledger"
)

// A subscriber is the subscription of a client to one key. It implements client.Handler.
type subscriber struct {
	*connection
	key          *key
	name         string
	subscription client.Subscription
	view         *ledger.View
	device       *ledger.Device // nil unless the nodes save the position

	isNew        bool // the client has connected without a position
	isSubscribed bool
	backlog      []*ledger.Push // the stored messages that the client lacked when it came back

	user             string // empty for an anonymous client
	isReportedOnline bool   // according to the events
	mayBeBanned      bool
	firstForbidden   int // the number of the first push after a complete ban
	firstExcused     int // the same, for a ban that may have missed an instance of a deploy
}

// addSubscriber adds a client with a random protocol. It does not connect yet.
func (k *key) addSubscriber() *subscriber {
	protocol := kernel.Pick(client.TCP, client.TCP, client.Lines, client.Centrifuge, client.Redis)
	if protocol == client.Redis && (k.isTrimmed || k.hasDeletions) {
		protocol = client.TCP
	}
	c := &connection{world: k.world, protocol: protocol}
	s := c.subscribe(k)

	if protocol == client.Redis || protocol == client.TCP && !kernel.OneIn(3) {
		s.subscription.HasPosition = true
		s.view.SubscribeFromStart()
	}
	return s
}

// subscribe adds a subscription to k. Call it before c connects.
func (c *connection) subscribe(k *key) *subscriber {
	s := &subscriber{connection: c, key: k, name: fmt.Sprint(c.protocol.Name, len(k.subscribers))}
	s.firstForbidden, s.firstExcused = math.MaxInt, math.MaxInt
	s.subscription = client.Subscription{Key: k.name, Handler: s}
	s.view = k.ledger.NewView(s.name)
	k.subscribers = append(k.subscribers, s)
	c.subscribers = append(c.subscribers, s)
	return s
}

// becomeDevice makes the subscriber rely on its saved position. The name is that of the user, too.
func (s *subscriber) becomeDevice(name string) {
	s.name += "-" + name
	s.subscription.Device, s.subscription.Token = name, issueToken(name)
	s.device = s.key.ledger.NewDevice(s.name)
	s.view = s.device.NewView()
}

// signIn gives the subscriber a user of its own.
func (s *subscriber) signIn() {
	s.user = strings.ReplaceAll(s.key.name, ":", "-") + "-" + s.name
	s.key.world.observer.users[s.user] = s
	s.subscription.Token = issueToken(s.user)
}

func issueToken(user string) string {
	claims := jwt.MapClaims{"sub": user, "iat": time.Now().Add(-5 * time.Second).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	if err != nil {
		panic(err)
	}
	return token
}

// beginConnection is called before the subscriber subscribes on a new connection.
func (s *subscriber) beginConnection() {
	s.isNew = s.device == nil && !s.subscription.HasPosition

	// A node reports a gap deep in a backlog by closing the connection, usually before the device has
	// acknowledged anything. A device gets past that gap only if it sends its position, as SDKs do.
	sendsPosition := s.key.hasDeletions && s.subscription.HasPosition
	switch {
	case s.device != nil && !sendsPosition:
		s.subscription.HasPosition = false
		s.key.tracef("%s returns to its saved position on %v", s.name, s.node)
		s.view = s.device.NewView()
	case s.isNew:
		s.key.tracef("%s connects to %v", s.name, s.node)
		s.view = s.key.ledger.NewView(s.name)
		s.subscription.Position = 0
	default:
		s.key.tracef("%s resumes on %v after %d", s.name, s.node, s.subscription.Position)
	}
}

func (s *subscriber) OnSubscribed() {
	s.key.tracef("%s is subscribed at %d", s.name, s.subscription.Position)
	s.isSubscribed = true
	s.view.Subscribe()
	if s.isNew {
		s.view.Excuses = s.world.exception.forNewClient(s.node.host, s.subscription.Position)
	}
	s.key.traps.noteSubscription(s)
}

func (s *subscriber) OnMessage(id int64, number int) {
	s.key.tracef("%s gets push %d as %d", s.name, number, id)
	s.key.world.counts.deliveries++
	s.view.Receive(id, number)
	if number >= s.firstForbidden {
		s.key.world.report(s.key.name, fmt.Errorf("ban: %s got push %d, which followed its ban", s.name, number))
	} else if number >= s.firstExcused {
		s.key.world.counts.excused++
	}
}

func (s *subscriber) OnGap() {
	s.key.tracef("%s gets a gap notice", s.name)
	s.key.world.counts.gaps++
	if s.protocol == client.Centrifuge {
		s.view.ReceiveGapForBacklog()
	} else {
		s.view.ReceiveGap()
	}
}

func (s *subscriber) OnPong() {
	if s.device != nil {
		s.key.tracef("%s acknowledges", s.name)
		s.device.Acknowledge(s.view)
	}
}
