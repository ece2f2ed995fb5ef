package pusher

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/actions"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Pusher's clients say nothing about their earlier connections, so there are two ways to resume:
//
//   - The path names a device (connect.go). The gateway saves its position in each channel, and
//     moves that position with each pong. The client gets each event at least once.
//   - The client keeps the member "id" of its last events, and sends these IDs in gopush:resume
//     before it subscribes. It gets each event exactly once.

// gapEvent warns the subscribers of a channel that they may have lost events.
const gapEvent = "pusher:gap"

// positionLifetime returns how long the position of a device is kept after its last connection. It
// outlives the events, because a device without a position gets a gap event even if it has missed
// nothing, and gets none if its name does not say how old it is.
func positionLifetime(app *App) time.Duration { return app.Resume + 3*24*time.Hour }

const (
	maxEarlierSockets = 10
	// maxResumeBytes limits the memory for the IDs of gopush:resume. It is below the size at which
	// the gateway would stop reading the connection's requests.
	maxResumeBytes = 120 << 10
	// resumeOverhead is the memory, in bytes, that one ID needs besides the name of its channel.
	resumeOverhead = 48
)

// resumption is what a client has sent in gopush:resume.
type resumption struct {
	sockets []uint64         // the first halves of the IDs of the client's earlier sockets
	after   map[string]int64 // the last message ID, by channel, until the client subscribes to it
	memory  gateway.Deferred // counts the map towards the connection's memory while it has entries
}

func (r *resumption) hadSocket(first uint64) bool { return slices.Contains(r.sockets, first) }

// resume handles gopush:resume, which has no answer unless it fails.
func (c *client) resume(s gateway.Session, data text, do *gateway.Step) {
	var r *resumption
	var size int
	var err error
	switch {
	case !c.app.ResumeFromID:
		err = errors.New("the app does not allow that; set resume and resume_from_id")
	case c.resumed != nil:
		err = errors.New("the connection has already sent gopush:resume")
	default:
		r, size, err = parseResumption(data)
	}
	if err != nil {
		do.Reply = appendError(do.Reply, noCode, "cannot resume from IDs: %v", err)
		return
	}
	c.resumed = r
	if len(r.after) > 0 {
		r.memory = s.Defer(size)
	}
	c.ForgetDevice() // The client keeps its positions itself.
}

// parseResumption parses the data of gopush:resume, and returns the memory that its IDs need.
func parseResumption(data text) (r *resumption, size int, err error) {
	var request struct {
		IDs     map[string]text `json:"ids"`
		Sockets []string        `json:"sockets"`
	}
	if err := data.decode("data", &request); err != nil {
		return nil, 0, err
	}
	r = &resumption{after: map[string]int64{}}
	for channel, id := range request.IDs {
		if r.after[channel], err = message.ParseWholeID(string(id)); err != nil {
			return nil, 0, fmt.Errorf("the channel %.200q: %w", channel, err)
		}
		size += len(channel) + resumeOverhead
		if size > maxResumeBytes {
			return nil, 0, fmt.Errorf("%d channels are too many", len(request.IDs))
		}
	}
	for _, socket := range request.Sockets[max(len(request.Sockets)-maxEarlierSockets, 0):] {
		if first := exceptOf(socket); first != 0 {
			r.sockets = append(r.sockets, first)
		}
	}
	return r, size, nil
}

// take returns the ID that the client has sent for a channel, and forgets it. A later subscription
// to the same channel therefore starts at the present. r may be nil.
func (r *resumption) take(channel string) (after int64, ok bool) {
	if r == nil {
		return 0, false
	}
	after, ok = r.after[channel]
	delete(r.after, channel)
	if ok && len(r.after) == 0 {
		r.after = nil
		r.memory.Finish(func(gateway.Session, *gateway.Step) {})
	}
	return after, ok
}

// recoveryOf returns where a subscription starts. With the zero value, it starts at the present, or
// at the position of the client's device.
func (c *client) recoveryOf(s gateway.Session, channel, key string) actions.Recovery {
	if after, ok := c.resumed.take(channel); ok && c.app.ResumeFromID {
		return actions.Recovery{IsWanted: true, After: after}
	}
	// In a cache, resuming from 0 yields only the last event. Elsewhere it would yield all events.
	_, isCache := kindOf(channel)
	return actions.Recovery{IsWanted: isCache && s.Limits().Namespaces.For(key).Cache}
}

// Gap implements gateway.Protocol.
func (*Protocol) Gap(s gateway.Session, dst []byte, gap gateway.Gap) (notice []byte, keepOpen bool) {
	channel := clientOf(s).channelOf(gap.Key)
	if _, isCache := kindOf(channel); isCache {
		return dst, true // Only the last event of a cache matters.
	}
	return appendEvent(dst, gapEvent, channel, emptyObject), true
}
