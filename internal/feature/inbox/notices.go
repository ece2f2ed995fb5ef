package inbox

import (
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/feature/notices"
	"gopush/internal/message"
	"gopush/internal/peers"
)

const (
	markersTopic = "read-markers"
	// maxQueuedMarkers limits the read markers that wait to be sent to the other nodes. Further
	// markers are saved but not sent, and the clients of the other nodes load their messages again.
	maxQueuedMarkers = 16_384
	// maxMarkersBytes is the size above which no more markers are added to one request.
	maxMarkersBytes = 256 << 10
	// notifyTimeout limits the wait for this node's event loops.
	notifyTimeout = 5 * time.Second
)

// markers notifies all nodes when a read marker has moved, that is, when a user has read messages
// on any device.
type markers struct {
	notices *notices.Service
	dropped atomic.Int64
	queue   chan *message.ReadMarker // nil on a single node
	notify  func(context.Context, message.ReadMarker)
}

func newMarkers(nodes peers.Nodes, notices *notices.Service) *markers {
	m := &markers{notices: notices, notify: func(context.Context, message.ReadMarker) {}}
	if !peers.IsSingle(nodes) {
		m.queue = make(chan *message.ReadMarker, maxQueuedMarkers)
		nodes.Handle(markersTopic, m.receive)
	}
	return m
}

// OnRead sets the function that is called on every node when a user's read marker or marks have
// changed. Calls may be concurrent. The function should return at once if the user has no
// connection to the node. Call OnRead before the node serves requests.
func (s *Service) OnRead(notify func(context.Context, message.ReadMarker)) { s.markers.notify = notify }

func (m *markers) announce(ctx context.Context, marker message.ReadMarker) {
	if m.queue != nil {
		m.notices.AddPending(1)
		select {
		case m.queue <- &marker:
		default:
			m.dropped.Add(1)
			m.notices.ReloadRemote()
			m.notices.AddPending(-1)
		}
	}
	// The other connections need the notice even if the one that made the change has closed.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), notifyTimeout)
	defer cancel()
	m.notify(ctx, marker)
}

// run sends the queued markers to the other nodes until ctx ends.
func (m *markers) run(ctx context.Context) {
	for {
		select {
		case first := <-m.queue:
			request, count := m.takeBatch(first)
			m.notices.Send(ctx, markersTopic, request)
			m.notices.AddPending(-count)
		case <-ctx.Done():
			return
		}
	}
}

// takeBatch returns a JSON array of the given marker and of some that are queued, and its length.
func (m *markers) takeBatch(marker *message.ReadMarker) (array string, count int) {
	batch := []byte{'['}
	for count = 1; ; count++ {
		text, _ := json.Marshal(marker) // Strings and numbers can always be encoded.
		batch = append(batch, text...)
		if len(batch) > maxMarkersBytes || len(m.queue) == 0 {
			return string(append(batch, ']')), count
		}
		batch, marker = append(batch, ','), <-m.queue
	}
}

func (m *markers) receive(ctx context.Context, query string) ([]string, error) {
	var batch []message.ReadMarker
	if err := json.Unmarshal([]byte(query), &batch); err != nil {
		return nil, err
	}
	for _, marker := range batch {
		m.notify(ctx, marker)
	}
	return nil, nil
}

// A notice describes a change for the user's other connections.
type notice struct {
	client string  // the ID of the connection that has made the change, or empty
	mark   string  // as in Change
	ids    []int64 // the first IDs of the messages that have got the mark
}

// announce sends the notice "read" with the counts of r. It sends several if there are many IDs.
func (s *Service) announce(ctx context.Context, key string, r *Receipt, n notice) {
	if r.User == "" || !r.IsReadMarker() {
		return
	}
	marker := message.ReadMarker{Key: key, User: r.User, ID: r.Acknowledged, Unread: r.Unread, Client: n.client}
	if len(r.Marks) == 0 && len(n.ids) == 0 {
		s.markers.announce(ctx, marker)
		return
	}
	parts := [][]int64{nil}
	if len(n.ids) > 0 {
		parts = slices.Collect(slices.Chunk(n.ids, maxInboxMessages))
	}
	for _, part := range parts {
		members := struct {
			bellJSON
			Mark string   `json:"mark,omitempty"`
			IDs  []string `json:"ids,omitempty"`
		}{bellJSON: r.inboxState(s.cfg.Now()).bellJSON}
		for _, id := range part {
			members.Mark, members.IDs = n.mark, append(members.IDs, message.FormatID(id))
		}
		// The year of a mute has four digits, so this cannot fail.
		object, _ := json.Marshal(members)
		marker.Inbox = "," + string(object[1:len(object)-1])
		s.markers.announce(ctx, marker)
	}
}
