package simulation

import (
	"fmt"
	"math"
	"net"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/test/simulation/client"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/ledger"
)

// A subscriber is a client of one key. It implements client.Handler.
type subscriber struct {
	key          *key
	name         string
	protocol     *client.Protocol
	subscription client.Subscription
	view         *ledger.View

	wantsConnection bool
	conn            net.Conn // the latest connection, or nil
	isSubscribed    bool
	backlog         []*ledger.Push // the stored messages that the client lacked when it came back

	user             string // empty for an anonymous client
	isReportedOnline bool   // according to the events
	mayBeBanned      bool
	firstForbidden   int // the number of the first push after a complete ban
}

// addSubscriber adds a client with a random protocol. It does not connect yet.
func (k *key) addSubscriber() *subscriber {
	protocol := kernel.Pick(client.TCP, client.TCP, client.Lines, client.Centrifuge, client.Redis)
	if protocol == client.Redis && strings.HasPrefix(k.name, shortPrefix) {
		protocol = client.TCP
	}
	s := &subscriber{key: k, name: fmt.Sprint(protocol.Name, len(k.subscribers)), protocol: protocol, firstForbidden: math.MaxInt}
	s.subscription = client.Subscription{Key: k.name, Handler: s}
	s.view = k.ledger.NewView(s.name)
	k.subscribers = append(k.subscribers, s)

	if protocol == client.Redis || protocol == client.TCP && !kernel.OneIn(3) {
		s.subscription.HasPosition = true
		s.view.SubscribeFromStart()
	}
	return s
}

// signIn gives the subscriber a user of its own.
func (s *subscriber) signIn() {
	s.user = strings.ReplaceAll(s.key.name, ":", "-") + "-" + s.name
	s.key.world.observer.users[s.user] = s

	claims := jwt.MapClaims{"sub": s.user, "iat": time.Now().Add(-5 * time.Second).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	if err != nil {
		panic(err)
	}
	s.subscription.Token = token
}

// stayOnline connects again and again, until leave is called.
func (s *subscriber) stayOnline() {
	s.wantsConnection = true
	for attempt := time.Duration(0); s.wantsConnection; attempt++ {
		s.connect()
		time.Sleep(kernel.Between(100*time.Millisecond, 4*time.Second) + min(attempt/8, 8)*time.Second)
	}
}

// comeBack is like stayOnline, for a subscriber that was offline during the faults.
func (s *subscriber) comeBack() {
	for _, p := range s.key.ledger.Pushes {
		if s.view.Awaits(p) {
			s.backlog = append(s.backlog, p)
		}
	}
	s.stayOnline()
}

// visit is online for the time d, and returns when the subscriber has left.
func (s *subscriber) visit(d time.Duration) {
	time.AfterFunc(d, s.leave)
	s.stayOnline()
}

func (s *subscriber) leave() {
	s.wantsConnection = false
	if s.conn != nil {
		s.conn.Close()
	}
}

// connect subscribes on a random node, and returns when the connection has ended.
func (s *subscriber) connect() {
	p := s.key.world.cluster.pick()
	conn, err := s.key.world.backend.dial(p, publicPort)
	if err != nil {
		return
	}
	defer conn.Close()
	if !s.wantsConnection {
		return
	}

	s.conn = conn
	if s.subscription.HasPosition {
		s.key.tracef("%s resumes on %v after %d", s.name, p, s.subscription.Position)
	} else {
		s.key.tracef("%s connects to %v", s.name, p)
		s.view = s.key.ledger.NewView(s.name)
	}
	err = s.protocol.Read(&s.subscription, conn)
	s.isSubscribed = false
	s.key.tracef("%s is disconnected: %v", s.name, err)
}

func (s *subscriber) OnSubscribed() {
	s.key.tracef("%s is subscribed at %d", s.name, s.subscription.Position)
	s.isSubscribed = true
	s.view.Subscribe()
}

func (s *subscriber) OnMessage(id int64, number int) {
	s.key.tracef("%s gets push %d as %d", s.name, number, id)
	s.key.world.counts.deliveries++
	s.view.Receive(id, number)
	if number >= s.firstForbidden {
		s.key.world.report(s.key.name, fmt.Errorf("ban: %s got push %d, which followed its ban", s.name, number))
	}
}

func (s *subscriber) OnGap() {
	s.key.tracef("%s gets a gap notice", s.name)
	s.key.world.counts.gaps++
	s.view.ReceiveGap()
}
