package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// InquiryHandler answers an operator's query about this node. The returned texts are opaque to the
// cluster; only the asking node interprets them.
type InquiryHandler func(ctx context.Context, query string) ([]string, error)

// HandleInquiry registers the function that answers other nodes' queries about topic. It must be
// called before Run.
func (c *Cluster) HandleInquiry(topic string, answer InquiryHandler) {
	c.inquiryHandlers[topic] = answer
}

// Inquire sends a query about a topic to the named node, or to all other nodes if the name is
// empty. It waits until the nodes answer or ctx ends. Each answer is passed to onAnswer, one call
// at a time. Inquire returns the names of the nodes that did not answer, or for whose answer
// onAnswer returned an error.
func (c *Cluster) Inquire(ctx context.Context, node, topic, query string, onAnswer func([]string) error) (missing []string) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, l := range c.links.All() {
		if l.Name() == c.cfg.Self().Name || node != "" && l.Name() != node {
			continue
		}
		wg.Go(func() {
			texts, err := l.Inquire(ctx, topic, query)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				err = onAnswer(texts)
			}
			if err != nil {
				c.cfg.Log.Debug("a node does not answer an operator", "node", l.Name(), "topic", topic, "err", err)
				missing = append(missing, l.Name())
			}
		})
	}
	wg.Wait()
	slices.Sort(missing)
	return missing
}

// Inquire implements link.Keys.
func (o localKeys) Inquire(ctx context.Context, topic, query string) ([]string, error) {
	answer := o.cluster.inquiryHandlers[topic]
	if answer == nil {
		return nil, fmt.Errorf("this version does not know the topic %q", topic)
	}
	return answer(ctx, query)
}
