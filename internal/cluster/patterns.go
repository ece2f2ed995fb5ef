package cluster

import (
	"sync"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
)

// patternSet holds the patterns that have local subscribers. This node follows each of them at all
// other nodes, which means that those nodes send it the matching messages.
type patternSet struct {
	mu       sync.Mutex
	followed map[string]*followedPattern // guarded by mu
}

type followedPattern struct {
	subscribers int
}

// SubscribePattern calls channel.Hub.SubscribePattern, and asks all other nodes to send the
// messages that match the pattern.
func (c *Cluster) SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (ch *channel.Channel, ref uint32, err error) {
	if ch, ref, err = c.hub.SubscribePattern(sink, pattern, spare); err != nil {
		return nil, 0, err
	}
	c.patterns.mu.Lock()
	defer c.patterns.mu.Unlock()
	p := c.patterns.followed[pattern]
	if p == nil {
		p = new(followedPattern)
		c.patterns.followed[pattern] = p
		for _, l := range c.view.Load().links {
			l.FollowPattern(pattern)
		}
	}
	p.subscribers++
	c.sendPatternCount(pattern, p)
	return ch, ref, nil
}

// UnsubscribePattern calls channel.Hub.UnsubscribePattern. After the last subscriber has left, it
// tells all other nodes to stop sending the messages that match the pattern.
func (c *Cluster) UnsubscribePattern(sink channel.SinkID, ch *channel.Channel) {
	pattern := ch.Key()
	c.hub.UnsubscribePattern(sink, ch)
	c.patterns.mu.Lock()
	defer c.patterns.mu.Unlock()
	p := c.patterns.followed[pattern]
	if p.subscribers--; p.subscribers > 0 {
		c.sendPatternCount(pattern, p)
		return
	}
	delete(c.patterns.followed, pattern)
	for _, l := range c.view.Load().links {
		l.UnfollowPattern(pattern)
	}
}

func (c *Cluster) sendPatternCount(pattern string, p *followedPattern) {
	for _, l := range c.view.Load().links {
		l.SetPatternSubscriberCount(pattern, p.subscribers)
	}
}

// followPatterns requests the messages of all locally subscribed patterns over a link that has just
// come up.
func (c *Cluster) followPatterns(l *link.Link) {
	c.patterns.mu.Lock()
	defer c.patterns.mu.Unlock()
	for pattern, p := range c.patterns.followed {
		l.FollowPattern(pattern)
		l.SetPatternSubscriberCount(pattern, p.subscribers)
	}
}

// followPattern asks the named node again for the messages that match pattern.
func (c *Cluster) followPattern(name, pattern string) {
	c.patterns.mu.Lock()
	defer c.patterns.mu.Unlock()
	l, p := c.view.Load().links[name], c.patterns.followed[pattern]
	if l != nil && p != nil {
		l.FollowPattern(pattern)
		l.SetPatternSubscriberCount(pattern, p.subscribers)
	}
}
