package groups

import (
	"context"
	"slices"

	"gopush/internal/message"
)

// ReadGroup implements store.Groups.
func (r Rules) ReadGroup(ctx context.Context, q message.GroupRead) ([]message.Message, error) {
	return r.run(ctx, q.Key, q.Group, func(g *Group) ([]message.Message, error) {
		if err := g.checkConsumerLimit(q.Consumer); err != nil {
			return nil, err
		}
		messages, err := g.Tx.Messages(g.Position.Last+1, q.Count, q.MaxBytes)
		if err != nil {
			return nil, err
		}
		if len(messages) > 0 {
			if err := g.checkOvertaken(&q); err != nil {
				return nil, err
			}
		}
		g.advance(messages)
		if !q.NoAck {
			if err := g.addPending(q.Consumer, messages); err != nil {
				return nil, err
			}
		}
		if err := g.trimPending(); err != nil {
			return nil, err
		}
		return messages, g.recordDelivery(q.Consumer, len(messages))
	})
}

// advance moves the group's position past the delivered messages. An unknown Position.Read becomes
// known if they end with the key's last message or begin with its first.
func (g *Group) advance(delivered []message.Message) {
	n := int64(len(delivered))
	if n == 0 {
		return
	}
	p := &g.Position
	before := p.Last
	p.Last = delivered[n-1].ID
	switch {
	case p.Last >= g.Key.Last:
		p.Read = g.Key.Added
	case p.Read >= 0:
		p.Read += n
	case before < g.Key.First:
		p.Read = g.Key.Added - int64(g.Key.Length) + n
	}
}

// addPending makes the messages pending for consumer, as delivered for the first time.
func (g *Group) addPending(consumer string, messages []message.Message) error {
	entries := slices.Grow(g.oneEntry[:0], len(messages))
	for i := range messages {
		entries = append(entries, message.Pending{ID: messages[i].ID, Consumer: consumer, Delivered: g.Now, Count: 1})
	}
	return g.Tx.PutPending(entries...)
}

// ReadPending implements store.Groups.
func (r Rules) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	return r.run(ctx, key, group, func(g *Group) (found []message.Delivery, err error) {
		if err := g.checkConsumerLimit(consumer); err != nil {
			return nil, err
		}
		var redelivered []message.Pending
		bytes := 0
		for p, err := range g.Tx.ScanPending(after) {
			if err != nil {
				return nil, err
			}
			if p.ID == after || p.Consumer != consumer {
				continue
			}
			d, err := g.readDelivery(key, p.ID)
			if err != nil {
				return nil, err
			}
			bytes += d.Size()
			if count > 0 && len(found) == count || maxBytes > 0 && bytes > maxBytes && len(found) > 0 {
				break
			}
			found = append(found, d)
			if !d.Missing {
				p.Delivered, p.Count = g.Now, p.Count+1
				redelivered = append(redelivered, p)
			}
		}
		if err := g.Tx.PutPending(redelivered...); err != nil {
			return nil, err
		}
		return found, g.touchConsumer(consumer)
	})
}

// readDelivery returns the message id of key, or a placeholder with Gone set if it is missing.
func (g *Group) readDelivery(key string, id int64) (message.Delivery, error) {
	m, err := g.Tx.Message(id)
	if m == nil {
		return message.Delivery{Key: key, ID: id, Missing: true}, err
	}
	return message.Delivery{Message: *m}, err
}
