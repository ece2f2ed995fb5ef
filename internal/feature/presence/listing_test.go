package presence_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
)

// wantListed reads all pages of a room, and compares them with the members of the nodes.
func wantListed(t *testing.T, nodes ...*node) {
	t.Helper()
	var got, want []message.Sender
	users := map[string]bool{}
	for _, n := range nodes {
		for _, m := range n.members {
			want, users[m.User] = append(want, m), true
		}
	}
	slices.SortFunc(want, func(a, b message.Sender) int { return cmp.Compare(a.Client, b.Client) })

	for q := (presence.Query{Key: key, Limit: 100, Count: true}); ; q.After = got[len(got)-1].Client {
		page, err := nodes[0].Find(t.Context(), q)
		if stats := (presence.Stats{Clients: len(want), Users: len(users)}); err != nil || page.Stats != stats {
			t.Fatalf("Find counts %+v, %v, want %+v", page.Stats, err, stats)
		}
		if got = append(got, page.Members...); !page.More {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the pages have %v, want %v", got, want)
	}
}

func (n *node) joinCrowd() {
	for i := range 300 {
		n.join(fmt.Sprint(i*7%300, n.name))
	}
}

func TestPagesOfABusyRoomDoNotReadAllMembers(t *testing.T) {
	simulate(t, func(t *testing.T, net *network) {
		a, b := net.add("a"), net.add("b")
		a.joinCrowd()
		b.joinCrowd()
		for i := range 20 {
			a.join(fmt.Sprint("x", i))
			b.join(fmt.Sprint("y", i))
			b.leave(fmt.Sprint("y", i-i%2))
			a.leave(fmt.Sprint(i, "a"))
			wantListed(t, a, b)
			time.Sleep(30 * time.Second)
		}
		if a.lookups != 2 || b.lookups != 2 {
			t.Errorf("the nodes have read all members %d and %d times, want twice each", a.lookups, b.lookups)
		}

		simulatedRooms{a}.StopChanges(key) // There were too many changes.
		a.join("z")
		wantListed(t, a, b)

		time.Sleep(2 * time.Minute)
		net.change(func() {
			if a.changes != nil {
				t.Error("changes are still noted long after the last query")
			}
		})
		a.leave("z")
		wantListed(t, a, b)
	})
}

// The test is not parallel, because it counts allocations.
func TestPageOfASingleNodeAllocatesLittle(t *testing.T) {
	n := (&network{t: t, nodes: map[string]*node{}}).add("a")
	table := namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "room:", KeepsPresence: new(true)})
	n.Presence = presence.New(presence.Config{
		Namespaces: func() *namespace.Table { return table }, Nodes: peers.Single{},
		Observe: func(gateway.Observer) presence.Rooms { return simulatedRooms{n} },
	})
	for i := range 2000 {
		n.members = append(n.members, message.Sender{User: fmt.Sprint(i / 2), Client: fmt.Sprint(i)})
	}
	wantListed(t, n)

	allocations := testing.AllocsPerRun(10, func() { _, _ = n.Find(t.Context(), presence.Query{Key: key, Limit: 1, Count: true}) })
	if allocations > 30 || n.lookups != 2 {
		t.Errorf("a page makes %.0f allocations, and all members were read %d times", allocations, n.lookups)
	}
}
