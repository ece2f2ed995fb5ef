package presence_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
)

// key is not valid UTF-8, to check that nodes exchange keys unchanged.
const key = "room:\xff"

// network connects simulated nodes. Its lock guards the nodes, too.
type network struct {
	t     testing.TB
	mu    sync.Mutex
	nodes map[string]*node
}

// node is a Presence with a simulated gateway and cluster.
type node struct {
	*presence.Presence
	net      *network
	name     string
	answer   peers.Handler
	observer gateway.Observer
	members  []message.Sender
	notices  []string
	isCutOff bool
	lookups  int              // calls of Rooms.Members
	changes  []gateway.Notice // for Rooms.Changes; nil unless they are noted
}

// simulate runs a test with a simulated clock.
func simulate(t *testing.T, test func(t *testing.T, net *network)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, &network{t: t, nodes: map[string]*node{}}) })
}

// start starts a node, which replaces any node of the same name.
func (net *network) start(name string) *node {
	n := net.add(name)
	go n.Run(net.t.Context())
	return n
}

func (net *network) add(name string) *node {
	table := namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "room:", KeepsPresence: new(true)})
	n := &node{net: net, name: name}
	n.Presence = presence.New(presence.Config{
		Namespaces: func() *namespace.Table { return table }, Nodes: simulatedCluster{node: n},
		Observe: func(o gateway.Observer) presence.Rooms {
			n.observer = o
			return simulatedRooms{n}
		},
	})
	net.change(func() { net.nodes[name] = n })
	return n
}

func (net *network) change(f func()) {
	net.mu.Lock()
	defer net.mu.Unlock()
	f()
}

type simulatedCluster struct {
	peers.Single // for the methods that presence does not need
	*node
}

func (c simulatedCluster) Handle(_ string, h peers.Handler) { c.answer = h }

func (c simulatedCluster) Others() (names []string) {
	c.net.change(func() {
		for name := range c.net.nodes {
			if name != c.name {
				names = append(names, name)
			}
		}
	})
	return names
}

func (c simulatedCluster) Call(ctx context.Context, name, _, query string) (texts []string, err error) {
	reach := func() (peer *node) {
		c.net.change(func() {
			if n := c.net.nodes[name]; n != nil && !n.isCutOff {
				peer = n
			}
		})
		return peer
	}
	if peer := reach(); peer != nil {
		texts, err = peer.answer(ctx, query)
		if reach() == peer && ctx.Err() == nil {
			return texts, err
		}
	}
	return nil, errors.New("10.0.0.1 cannot be reached")
}

type simulatedRooms struct{ *node }

func (r simulatedRooms) Members(context.Context, string, gateway.Tracking) (members []message.Sender, err error) {
	r.net.change(func() {
		members = slices.Clone(r.members)
		r.lookups++
	})
	time.Sleep(time.Millisecond)
	return members, nil
}

func (r simulatedRooms) Changes(context.Context, string) (changes []gateway.Notice, isComplete bool, err error) {
	r.net.change(func() { changes, r.changes = r.changes, []gateway.Notice{} })
	return changes, changes != nil, nil
}

func (r simulatedRooms) StopChanges(string) { r.net.change(func() { r.changes = nil }) }

// announce reports a join or a leave.
func (n *node) announce(notice gateway.Notice) {
	n.net.change(func() {
		if n.changes != nil {
			n.changes = append(n.changes, notice)
		}
	})
	n.observer.Announce(key, notice)
}

func (r simulatedRooms) Notify(_ string, notices []gateway.Notice) {
	r.net.change(func() {
		for _, n := range notices {
			r.notices = append(r.notices, map[bool]string{false: "+", true: "-"}[n.Left]+n.Member.Client)
		}
	})
}

func (simulatedRooms) Refresh(context.Context) bool { return true }

func member(client string) message.Sender { return message.Sender{User: client[:1], Client: client} }

func (n *node) join(clients ...string) {
	for _, client := range clients {
		n.net.change(func() { n.members = append(n.members, member(client)) })
		n.announce(gateway.Notice{Member: member(client)})
	}
}

func (n *node) leave(client string) {
	n.net.change(func() {
		n.members = slices.DeleteFunc(n.members, func(m message.Sender) bool { return m.Client == client })
	})
	n.announce(gateway.Notice{Member: member(client), Left: true})
}

// expect lets a second pass, and checks the notices since the last call, in any order.
func (n *node) expect(want ...string) {
	n.net.t.Helper()
	time.Sleep(time.Second)
	var got []string
	n.net.change(func() { got, n.notices = n.notices, nil })
	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.net.t.Errorf("%s got the notices %q, want %q", n.name, got, want)
	}
}

// startPair starts two nodes. The first has a listener, and the second the members ann and bob.
func (net *network) startPair() (listener, other *node) {
	listener, other = net.start("n1"), net.start("n2")
	other.join("ann", "bob")
	listener.expect()
	listener.observer.Listening(key, true)
	listener.expect()
	return listener, other
}

func TestJoinRightAfterTheFirstListenerIsNotTakenForAnOldMember(t *testing.T) {
	simulate(t, func(_ *testing.T, net *network) {
		n1, n2 := net.start("n1"), net.start("n2")
		n2.join("ann")
		n1.expect()
		n1.observer.Listening(key, true)
		n2.join("bob")
		n2.leave("ann")
		n1.expect("+bob", "-ann")
		n1.observer.Listening(key, false)
		n2.join("eve")
		n1.expect()
	})
}

func TestMembersOfADeadNodeLeaveOnce(t *testing.T) {
	simulate(t, func(_ *testing.T, net *network) {
		n1, n2 := net.startPair()
		n2.join("eve")
		n2.leave("ann")
		n1.expect("+eve", "-ann")
		net.change(func() { delete(net.nodes, "n2") })
		n1.expect("-bob", "-eve")
	})
}

func TestQuickRestartLeavesNoGhosts(t *testing.T) {
	simulate(t, func(_ *testing.T, net *network) {
		n1, _ := net.startPair()
		net.start("n2").join("eve")
		n1.expect("+eve", "-ann", "-bob")
	})
}

func TestBrokenLinkLosesNoChanges(t *testing.T) {
	// After the longer outage, the other node no longer has the changes.
	for _, outage := range []time.Duration{0, time.Minute} {
		t.Run(outage.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T, net *network) {
				n1, n2 := net.startPair()
				net.change(func() { n2.isCutOff = true })
				n2.leave("ann")
				n2.join("eve")
				time.Sleep(outage)
				n1.expect()
				_, err := n1.Stats(t.Context(), key)
				if !errors.Is(err, message.ErrUnavailable) || !strings.Contains(err.Error(), "n2") || strings.Contains(err.Error(), "10.0") {
					t.Errorf("Stats during the outage: %v, want ErrUnavailable with the node's name and without its address", err)
				}
				net.change(func() { n2.isCutOff = false })
				n1.expect("+eve", "-ann")
			})
		})
	}
}

func TestReloadThatChangesMembersReachesOtherNodes(t *testing.T) {
	simulate(t, func(t *testing.T, net *network) {
		n1, n2 := net.startPair()
		net.change(func() { n2.members = nil })
		n2.Refresh(t.Context())
		n1.expect("-ann", "-bob")
	})
}

func TestPagesHaveEachMemberOfAllNodesOnce(t *testing.T) {
	simulate(t, func(t *testing.T, net *network) {
		nodes := []*node{net.add("n1"), net.add("n2"), net.add("n3")}
		var want, got []message.Sender
		for i := range 100 {
			m := member(fmt.Sprintf("%02d", i))
			// The members of one node are so large that its pages end at the limit of bytes.
			if i%3 == 0 {
				m.Info = strings.Repeat("x", presence.MaxPageBytes/3)
			}
			nodes[i%3].members, want = append(nodes[i%3].members, m), append(want, m)
		}
		for q, more := (presence.Query{Key: key, Limit: 20, Count: true}), true; more; q.After = got[len(got)-1].Client {
			page, err := nodes[1].Find(t.Context(), q)
			if err != nil || page.Stats != (presence.Stats{Clients: 100, Users: 10}) {
				t.Fatalf("the page after %q counts %+v, %v; want 100 clients and 10 users", q.After, page.Stats, err)
			}
			got, more = append(got, page.Members...), page.More
		}
		if !slices.Equal(got, want) {
			t.Errorf("the pages have %d members, want all 100 in order", len(got))
		}
		if _, err := nodes[1].Members(t.Context(), key, 1000); !errors.Is(err, presence.ErrTooMany) {
			t.Errorf("Members: %v, want ErrTooMany", err)
		}
		if _, err := nodes[1].Members(t.Context(), "other", 1000); !errors.Is(err, presence.ErrNotKept) {
			t.Errorf("Members of a key without presence: %v, want ErrNotKept", err)
		}
	})
}

func TestEqualQueriesShareTheirWorkAndSeeEarlierJoins(t *testing.T) {
	simulate(t, func(t *testing.T, net *network) {
		n := net.add("n1")
		var wg sync.WaitGroup
		for i := range 50 {
			n.join(fmt.Sprint(i))
			wg.Go(func() {
				if members, err := n.Members(t.Context(), key, 100); !slices.Contains(members, member(fmt.Sprint(i))) {
					t.Errorf("client %d is not among the members %v, %v", i, members, err)
				}
			})
			synctest.Wait()
		}
		wg.Wait()
		if n.lookups != 2 {
			t.Errorf("50 queries caused %d lookups, want 2", n.lookups)
		}
	})
}
