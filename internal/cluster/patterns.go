package cluster

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/cluster/link"
)

// patterns holds the patterns that have local subscribers. This node follows each of them at all
// other nodes, which means that those nodes send it the matching messages.
type patterns struct {
	log  *slog.Logger
	view *atomic.Pointer[view]

	mu          sync.Mutex
	subscribers map[string]int // by pattern; guarded by mu
}

// add counts a new subscriber of pattern. For the first one, it asks all other nodes to send the
// matching messages.
func (p *patterns) add(pattern string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribers[pattern]++
	for _, l := range p.view.Load().links {
		if p.subscribers[pattern] == 1 {
			l.FollowPattern(pattern)
		}
		l.SetPatternSubscriberCount(pattern, p.subscribers[pattern])
	}
}

// remove undoes add. After the last subscriber has left, it tells all other nodes to stop sending
// the matching messages.
func (p *patterns) remove(pattern string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribers[pattern]--
	if p.subscribers[pattern] == 0 {
		delete(p.subscribers, pattern)
	}
	for _, l := range p.view.Load().links {
		if n := p.subscribers[pattern]; n > 0 {
			l.SetPatternSubscriberCount(pattern, n)
		} else {
			l.UnfollowPattern(pattern)
		}
	}
}

// followAll requests the messages of all patterns over a link that has just come up.
func (p *patterns) followAll(l *link.Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for pattern, n := range p.subscribers {
		l.FollowPattern(pattern)
		l.SetPatternSubscriberCount(pattern, n)
	}
}

// FollowedPattern schedules a retry if the named node has refused to send the messages of pattern.
func (p *patterns) FollowedPattern(name, pattern string, err error) {
	if err != nil {
		p.log.Warn("cannot subscribe to a pattern on another node", "pattern", pattern, "node", name, "err", err)
		time.AfterFunc(followRetryDelay, func() { p.DroppedPattern(name, pattern) })
	}
}

// DroppedPattern asks the named node again for the messages that match pattern.
func (p *patterns) DroppedPattern(name, pattern string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l, n := p.view.Load().links[name], p.subscribers[pattern]; l != nil && n > 0 {
		l.FollowPattern(pattern)
		l.SetPatternSubscriberCount(pattern, n)
	}
}
