package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

// A member is a user of a room, with a position and a Web Push subscription in it. An online member
// also has a client of each protocol at each node. An offline member never acknowledges a message,
// and is therefore woken again and again. Pusher channels and streams have only online members,
// without positions and Web Push.
type member struct {
	user     string
	room     *room
	ending   Ending // how the access will end; "" for a resident
	isOnline bool
	token    string // a connection JWT, which names only the user
	// keyToken is a JWT that also names the room, so that the subscribe hook is not asked.
	keyToken string
	browser  *testkit.PushBrowser
	phones   []phone
	clients  []*subscriber
	after    int64 // the member counts as served after getting a message with a higher ID

	// The method disturb ends the context "calm".
	calm        context.Context
	endCalm     context.CancelFunc
	disturbedAt atomic.Pointer[time.Time] // nil while the context "calm" lasts
	leave       context.CancelFunc        // stops the clients and the browser

	outcome // set by accessLoad.endAccess
}

// join adds an online and an offline member to a room, and returns them.
func (a *accessLoad) join(ctx context.Context, name string, room *room, ending Ending) []*member {
	members := []*member{
		{user: name + " online", room: room, ending: ending, isOnline: true},
		{user: name + " offline", room: room, ending: ending},
	}
	if room.kind != keyRoom {
		members = members[:1]
	}
	if room.channel != "" {
		members[0].user = appPrefix + name
	}
	for _, m := range members {
		a.startMember(ctx, m)
	}
	return members
}

func (a *accessLoad) startMember(ctx context.Context, m *member) {
	now := time.Now().Unix()
	m.token = signJWT(jwt.MapClaims{"sub": m.user, "iat": now})
	m.keyToken = signJWT(jwt.MapClaims{"sub": m.user, "iat": now, "channels": []string{m.room.name}})
	m.browser, m.after = a.PushService.NewBrowser(), m.room.lastID.Load()
	m.phones = a.newPhones(m.user)
	ctx, m.leave = context.WithCancel(ctx)
	m.calm, m.endCalm = context.WithCancel(ctx)
	a.backend.setAdmitted(m.user, true)
	for _, n := range a.r.cfg.Topology.Nodes {
		if rng := a.newRNG(); m.room.kind == keyRoom {
			a.running.Go(func() { a.keepRegistering(ctx, m, n, rng) })
		}
		for _, protocol := range m.protocols() {
			sub := a.r.newSubscriber(1_000_000+int(a.actors.Add(1)), protocol, m.room.keyLog)
			sub.member, sub.home, sub.startID, sub.lastID = m, n, m.after, m.after
			m.clients = append(m.clients, sub)
			a.running.Go(func() { m.keepListening(ctx, sub) })
		}
	}
}

// protocols returns the protocols of the member's clients.
func (m *member) protocols() []*subscriberProtocol {
	switch {
	case !m.isOnline:
		return nil
	case m.room.kind == presenceRoom:
		return []*subscriberProtocol{memberChannelProtocol("Pusher member")}
	case m.room.kind == privateRoom:
		return []*subscriberProtocol{memberChannelProtocol("Pusher user")}
	case m.room.kind == streamRoom:
		return memberStreamProtocols()
	}
	// The Go package chooses its node by itself, and uses the subscriber protocol as others do.
	all := slices.DeleteFunc(subscriberProtocols(), func(p *subscriberProtocol) bool { return p.name == sdkName })
	all = append(all, eventSourceProtocol(), jsonLinesProtocol(), centrifugeProtocol("JSON", clientSide))
	if m.ending == Removal {
		// A token that names the room would rightly keep admitting a member whom the hook refuses.
		return append(all, centrifugeProtocol("protobuf", withGetState))
	}
	return append(all, centrifugeProtocol("protobuf", serverSide))
}

// keepListening connects a client to its node again and again, until ctx ends.
func (m *member) keepListening(ctx context.Context, sub *subscriber) {
	for isRestless := sub.rng.IntN(3) == 0; ctx.Err() == nil; sleep.For(ctx, m.retryPause(sub.rng)) {
		parent := ctx
		if isRestless && m.calm.Err() == nil {
			parent = m.calm
		}
		connCtx, cancel := context.WithCancel(parent)
		sub.recordClosed(sub.protocol.listen(connCtx, sub, sub.home))
		cancel()
	}
}

// keepRegistering gives the member a position, a Web Push subscription and phones through one node.
// Once the member has been disturbed, it repeats that until ctx ends.
func (a *accessLoad) keepRegistering(ctx context.Context, m *member, n *Node, rng *rand.Rand) {
	key := url.PathEscape(m.room.name)
	for ; ctx.Err() == nil; sleep.For(ctx, m.retryPause(rng)) {
		ack := request{http.MethodPost, n.Public + "/v1/ack/" + key + "?device=watch&id=0-0", m.token, ""}
		subscribe := request{http.MethodPost, n.Public + "/v1/webpush/" + key, m.token, m.browser.JSON()}
		if errors.Join(a.send(ctx, ack, nil), a.send(ctx, subscribe, nil), a.registerPhones(ctx, m, n)) == nil {
			<-m.calm.Done()
		}
	}
}

// disturb makes some clients reconnect, and the browser register again. The requests of an online
// member then race with those of the backend.
func (m *member) disturb() {
	m.disturbedAt.Store(new(time.Now()))
	m.endCalm()
}

// retryPause returns the time until the next attempt of a client or the browser. The attempts are
// frequent when the member is disturbed, and then become rarer.
func (m *member) retryPause(rng *rand.Rand) time.Duration {
	if at := m.disturbedAt.Load(); at != nil {
		return randomDuration(rng, maxHookDelay+time.Since(*at)/2)
	}
	return randomDuration(rng, time.Second)
}

// isLosingAccess reports whether a node may refuse the member. The member may be nil.
func (m *member) isLosingAccess() bool { return m != nil && m.disturbedAt.Load() != nil }

// checkServed returns nil if each client of an online member, or each device of an offline member,
// has got a message with an ID above m.after.
func (m *member) checkServed() error {
	for _, sub := range m.clients {
		if sub.resumeID() <= m.after {
			return fmt.Errorf("%v gets no messages; %s", sub, sub.describeRecentEvents())
		}
	}
	isNew := func(id int64) bool { return id > m.after }
	for _, p := range m.phones {
		if !m.isOnline && !slices.ContainsFunc(p.notifiedIDs(), isNew) {
			return fmt.Errorf("the user %q gets no notifications for %q in the app %s", m.user, m.room.name, p.app)
		}
	}
	if !m.isOnline && !slices.ContainsFunc(m.notifiedIDs(), isNew) {
		return fmt.Errorf("the user %q gets no Web Push notifications for %q", m.user, m.room.name)
	}
	return nil
}

// notifiedIDs returns the IDs of the messages for which the browser has got a notification.
func (m *member) notifiedIDs() (ids []int64) {
	for _, request := range m.browser.Requests() {
		id, _ := message.ParseID(request.ID) // A malformed ID belongs to no message.
		ids = append(ids, id)
	}
	return ids
}

// signJWT returns a token that the nodes of a run accept.
func signJWT(claims jwt.MapClaims) string {
	// Signing fails only for a key of the wrong type, or for claims that are not JSON.
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	return token
}
