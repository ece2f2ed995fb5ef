package proof

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/cluster/ring"
)

const (
	roomPrefix    = "club:"
	roomNamespace = `{"prefix":"` + roomPrefix + `","subscribe":"backend","wake_after":"1s"}`

	// maxRoomInterval is the longest pause between two pushes of one pusher to a room.
	maxRoomInterval = 700 * time.Millisecond
)

// A roomKind says how the members read a room. Its value is the prefix of the room's key.
type roomKind string

const (
	keyRoom      roomKind = roomPrefix
	streamRoom   roomKind = roomPrefix + "stream-"
	presenceRoom roomKind = appPrefix + "presence-"
	privateRoom  roomKind = appPrefix + "private-"
)

// A room is a key that only the members may read, whom the backend admits.
type room struct {
	*keyLog
	kind   roomKind
	lastID atomic.Int64 // the ID of a stored message that was acknowledged recently
}

// addRoom adds a room that the given node owns while all nodes are in the cluster.
func (r *run) addRoom(owner *Node, kind roomKind) *room {
	var nodes []ring.Node
	for _, n := range r.cfg.Topology.Nodes {
		nodes = append(nodes, ring.Node{Name: n.Name, Weight: 1})
	}
	for owners, i := ring.New(nodes), 0; ; i++ {
		if name := fmt.Sprintf("%s%d", kind, i); owners.Owner(name) == owner.Name {
			key := &keyLog{index: len(r.ledger.keys), name: name}
			if channel, ok := strings.CutPrefix(name, appPrefix); ok {
				key.channel = channel
			}
			if kind != streamRoom { // The checks of the ledger's keys need message IDs.
				r.ledger.keys = append(r.ledger.keys, key)
			}
			return &room{keyLog: key, kind: kind}
		}
	}
}

// startPushers starts three pushers. Each stays with one node, so that a node that hangs does not
// silence the room.
func (a *accessLoad) startPushers(ctx context.Context, room *room) {
	for i := range 3 {
		n := a.r.cfg.Topology.Nodes[i%len(a.r.cfg.Topology.Nodes)]
		protocol := &pushProtocol{name: "HTTP v1 with wake_after", idempotent: true}
		if room.kind != keyRoom {
			protocol = &pushProtocol{name: "HTTP v1", storedOnly: true, sendsOnce: true}
		}
		protocol.push = func(ctx context.Context, p *pusher, _ *Node, _ *keyLog, m *push) (int64, error) {
			return room.push(ctx, p, n, m)
		}
		p := a.r.newPusher(1000+int(a.actors.Add(1)), protocol)
		p.nextKey, p.maxInterval = func() *keyLog { return room.keyLog }, maxRoomInterval
		if room.kind != keyRoom {
			p.maxInterval *= 2
		}
		a.running.Go(func() { p.run(ctx) })
	}
}

// push makes one attempt to push m. Every other stored message has a longer wake_after than the
// namespace. So the deadlines of messages from before and after an ending become due together.
func (room *room) push(ctx context.Context, p *pusher, n *Node, m *push) (id int64, err error) {
	query := ""
	if room.kind == keyRoom && m.stored && m.number%2 == 0 {
		query = "&wake_after=3"
	}
	if room.kind == streamRoom {
		id, err = room.appendChunk(ctx, p, n, m)
	} else {
		id, err = p.pushV1WithQuery(ctx, n, m, query)
	}
	if m.stored && id > room.lastID.Load() {
		room.lastID.Store(id)
	}
	return id, err
}
