package channel

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// ErrTooManyPatterns is returned by SubscribePattern if a new pattern would exceed
// Config.MaxPatterns.
var ErrTooManyPatterns = errors.New("max_patterns reached")

// patternSet is the set of patterns that have subscribers. Each emitted message is matched against
// the patterns without locking the set. The list of patterns is therefore immutable, and every
// change replaces it with a new copy.
type patternSet struct {
	list atomic.Pointer[[]patternSnapshot] // nil before the first subscription

	// mu serializes changes of the list. It also guards the Channel in which each pattern keeps its
	// subscribers.
	mu          sync.Mutex
	maxPatterns int // Config.MaxPatterns; never changes
}

// patternSnapshot is an immutable snapshot of a pattern's subscribers.
type patternSnapshot struct {
	channel *Channel
	slots   []slot // the sinks that have subscribers of the pattern
	count   int    // total number of subscribers
}

// all returns the current patterns. The caller must not modify them.
func (p *patternSet) all() []patternSnapshot {
	if list := p.list.Load(); list != nil {
		return *list
	}
	return nil
}

// patternSnapshot returns a snapshot of the subscribers of c, which is the channel of a pattern.
func (c *Channel) patternSnapshot() patternSnapshot {
	p := patternSnapshot{channel: c, count: c.allSubscribers()}
	c.eachSlot(func(s slot) { p.slots = append(p.slots, s) })
	return p
}

// SubscribePattern subscribes a connection to all keys that match the pattern in the argument
// "text" (see message.Match). The sink is the event loop that serves the connection. Messages that
// are emitted after SubscribePattern returns are posted to the sink, in order for each key.
//
// The result c is the pattern's own channel (see Channel.IsPattern). A message is posted separately
// for the channel of its key and for the channel of each matching pattern, so a sink may get it
// several times. The argument "spare" and the result "ref" have the same meaning as in Subscribe.
func (h *Hub) SubscribePattern(sink SinkID, text string, spare uint32) (c *Channel, ref uint32, err error) {
	if limit := int(h.limits.maxKeyBytes.Load()); len(text) > limit {
		return nil, 0, fmt.Errorf("%w: a pattern of %d bytes, max_key_bytes is %d", message.ErrKey, len(text), limit)
	}

	p := &h.emitter.patterns
	p.mu.Lock()
	defer p.mu.Unlock()

	list := slices.Clone(p.all())
	i := slices.IndexFunc(list, func(p patternSnapshot) bool { return p.channel.key == text })
	if i < 0 {
		i = len(list)
		if i >= p.maxPatterns {
			return nil, 0, fmt.Errorf("%w: %d", ErrTooManyPatterns, p.maxPatterns)
		}
		list = append(list, patternSnapshot{channel: &Channel{key: text, isPattern: true}})
	}

	c = list[i].channel
	ref = c.addListener(sink, spare)
	list[i] = c.patternSnapshot()
	p.list.Store(&list)
	return c, ref, nil
}

// UnsubscribePattern undoes one call of SubscribePattern for the given sink. The sink may still
// receive a message that is being emitted concurrently.
func (h *Hub) UnsubscribePattern(sink SinkID, c *Channel) {
	p := &h.emitter.patterns
	p.mu.Lock()
	defer p.mu.Unlock()
	c.removeListener(sink)
	p.updateSnapshot(c)
}

// SubscribeNodePattern is like SubscribePattern, but the subscriber is another node. The caller
// uses SetRemoteSubscribers to report how many clients of that node subscribe to the pattern.
func (h *Hub) SubscribeNodePattern(sink SinkID, text string, spare uint32) (c *Channel, ref uint32, err error) {
	c, ref, err = h.SubscribePattern(sink, text, spare)
	if err != nil {
		return nil, 0, err
	}
	p := &h.emitter.patterns
	p.mu.Lock()
	defer p.mu.Unlock()
	c.ensureExtra().remoteNodes++
	p.updateSnapshot(c)
	return c, ref, nil
}

// UnsubscribeNodePattern undoes one call of SubscribeNodePattern for the given sink.
func (h *Hub) UnsubscribeNodePattern(sink SinkID, c *Channel) {
	p := &h.emitter.patterns
	p.mu.Lock()
	c.extra.remoteNodes--
	p.mu.Unlock()
	h.UnsubscribePattern(sink, c)
}

func (p *patternSet) setRemoteSubscribers(sink SinkID, c *Channel, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.setRemoteSubscribers(sink, n)
	p.updateSnapshot(c)
}

// updateSnapshot copies the current subscribers of c, the channel of a pattern, into the list of
// patterns. It removes the pattern if there are none. The caller holds p.mu.
func (p *patternSet) updateSnapshot(c *Channel) {
	list := slices.Clone(p.all())
	i := slices.IndexFunc(list, func(p patternSnapshot) bool { return p.channel == c })
	if i < 0 {
		return
	}

	if c.listeners() == 0 {
		list = slices.Delete(list, i, i+1)
	} else {
		list[i] = c.patternSnapshot()
	}
	p.list.Store(&list)
}

// FeedPattern posts m, which another node has emitted, to the local subscribers of the pattern in
// the argument "text". The argument "except" is the sink that sends messages to other nodes. That
// sink is skipped, because those nodes get m directly from the node that emitted it.
func (h *Hub) FeedPattern(text string, m *message.Message, except SinkID) (touched SinkSet) {
	all := h.emitter.patterns.all()
	i := slices.IndexFunc(all, func(p patternSnapshot) bool { return p.channel.key == text })
	if i < 0 {
		return 0
	}
	for _, s := range all[i].slots {
		if s.sink != except {
			h.emitter.sinks[s.sink].Post(all[i].channel, s.ref, m)
			touched.add(s.sink)
		}
	}
	return touched
}

// Patterns returns the number of distinct patterns that have subscribers.
func (h *Hub) Patterns() int { return len(h.emitter.patterns.all()) }

// matches reports whether key matches any pattern that has subscribers.
func (ps *patternSet) matches(key string) bool {
	return slices.ContainsFunc(ps.all(), func(p patternSnapshot) bool { return message.Match(p.channel.key, key) })
}
