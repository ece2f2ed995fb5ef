package channel

// A channel has five kinds of listeners. Four methods count them, and each includes the one before:
//
//	Kind of listener                | localSubscribers | allSubscribers | receivers | listeners
//	a subscriber on this node       | yes              | yes            | yes       | yes
//	a subscriber on another node    |                  | yes            | yes       | yes
//	another node that gets the feed |                  |                | yes       | yes
//	a blocking read                 |                  |                |           | yes
//	a pin (table.pin)               |                  |                |           | yes
//
// The slots count all kinds together, except the pins. Channel.extra also counts each kind but the
// first separately, so the narrower counts are found by subtraction.

// listeners counts everything that needs the channel.
func (c *Channel) listeners() int {
	n := int(c.count)
	if c.extra != nil {
		n += c.extra.pins
		for i := range c.extra.slots {
			n += int(c.extra.slots[i].count)
		}
	}
	return n
}

// receivers counts the subscribers and the other nodes that receive the key's messages.
func (c *Channel) receivers() int {
	if c.extra == nil {
		return int(c.count)
	}
	return c.listeners() - c.extra.blockingReads - c.extra.pins
}

// allSubscribers counts the subscribers, those of other nodes included.
func (c *Channel) allSubscribers() int {
	if c.extra == nil {
		return int(c.count)
	}
	return c.receivers() - c.extra.remoteNodes
}

// localSubscribers counts the subscribers that are connections of this node.
func (c *Channel) localSubscribers() int {
	if c.extra == nil {
		return int(c.count)
	}
	return c.allSubscribers() - c.extra.remoteSubscribers
}

func (c *Channel) hasBlockingReads() bool { return c.extra != nil && c.extra.blockingReads > 0 }

// A slot describes a channel's subscribers in one sink.
type slot struct {
	// how many of the channel's subscribers, blocking reads and other nodes this sink serves
	count uint32
	ref   uint32 // the number by which the sink identifies the channel
	sink  SinkID
}

// findSlot returns the slot that counts the listeners of c in the given sink, or nil if that sink
// has no listeners of c.
func (c *Channel) findSlot(sink SinkID) *slot {
	if c.count > 0 && c.sink == sink {
		return &c.slot
	}
	if c.extra != nil {
		for i := range c.extra.slots {
			if c.extra.slots[i].sink == sink {
				return &c.extra.slots[i]
			}
		}
	}
	return nil
}

// addListener counts one more listener of c in the given sink. It returns the number by which that
// sink identifies c. If this is the sink's first listener of c, that number is taken from the
// argument "spare".
func (c *Channel) addListener(sink SinkID, spare uint32) (ref uint32) {
	if s := c.findSlot(sink); s != nil {
		s.count++
		return s.ref
	}

	first := slot{count: 1, ref: spare, sink: sink}
	if c.count == 0 {
		c.slot = first
	} else {
		x := c.ensureExtra()
		x.slots = append(x.slots, first)
	}
	return spare
}

// removeListener decrements the number of listeners that c has in the given sink.
func (c *Channel) removeListener(sink SinkID) {
	s := c.findSlot(sink)
	if s == nil {
		panic("channel: leave without join")
	}

	s.count--
	isInExtra := s != &c.slot
	if s.count == 0 && isInExtra {
		x := c.extra
		*s = x.slots[len(x.slots)-1]
		x.slots = x.slots[:len(x.slots)-1]
	}
	c.freeExtraIfEmpty()
}

// eachSlot calls f once for each Sink, such as an event loop, that needs the messages of c. f gets
// the slot that identifies the sink.
func (c *Channel) eachSlot(f func(slot)) {
	if c.count > 0 {
		f(c.slot)
	}
	if c.extra != nil {
		for _, s := range c.extra.slots {
			f(s)
		}
	}
}
