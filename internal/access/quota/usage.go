package quota

import (
	"time"

	"gopush/internal/message"
)

// burstDuration is the longest time for which a client can save up unused allowance to spend at
// once.
const burstDuration = 10 * time.Second

// usage is what a client has published recently: two leaky buckets, which drain at the rates of the
// limits. It holds amounts and not deadlines, so that new limits apply at once.
type usage struct {
	messages, bytes float64
	updated         time.Duration // time of the last update, relative to the limiter's creation
}

// drained returns u after its buckets have drained until now.
func (u usage) drained(now time.Duration, limits Limits) usage {
	seconds := (now - u.updated).Seconds()
	return usage{
		messages: max(u.messages-seconds*float64(limits.Rate), 0),
		bytes:    max(u.bytes-seconds*float64(limits.Bytes), 0),
		updated:  now,
	}
}

// add returns u with one more message of cost bytes. If the message overflows a bucket, add returns
// ErrRate or ErrBytes, and the caller must discard the result.
func (u usage) add(cost int, limits Limits) (usage, error) {
	if limits.Rate > 0 {
		u.messages++
		if u.messages > float64(limits.Rate)*burstDuration.Seconds() {
			return u, ErrRate
		}
	}
	if limits.Bytes > 0 {
		largest := limits.MaxMessageBytes + message.MaxKeyBytes + messageOverhead
		u.bytes += float64(cost)
		if u.bytes > float64(limits.Bytes)*burstDuration.Seconds()+float64(largest) {
			return u, ErrBytes
		}
	}
	return u, nil
}

// generationSize is the maximum number of clients in each of the two maps of a usageTable. Two full
// maps take about 5 MB.
const generationSize = 50_000

// usageTable keeps the usage of the clients that have published most recently. When the newer map
// is full, it replaces the older one. So a client is forgotten, and gets a new burst, only if at
// least a generation of other clients has published since its last attempt.
type usageTable struct{ current, previous map[uint64]usage }

// get returns the usage of a client, which is zero if the client is unknown.
func (c *usageTable) get(id uint64) usage {
	if u, ok := c.current[id]; ok {
		return u
	}
	return c.previous[id]
}

func (c *usageTable) put(id uint64, u usage) {
	if c.current == nil || len(c.current) == generationSize {
		c.previous, c.current = c.current, make(map[uint64]usage)
	}
	c.current[id] = u
}
