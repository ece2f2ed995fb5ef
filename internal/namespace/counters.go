package namespace

// A Counter counts events. It must be safe for concurrent use. prometheus.Counter implements it.
type Counter interface {
	Inc()
	Add(float64)
}

// Counters counts the traffic of one namespace. The methods of a nil *Counters do nothing.
type Counters struct {
	Pushes            interface{ Inc() } // the type of channel.Counter, so that it needs no conversion
	Deliveries, Drops Counter
}

// CountDeliveries counts n messages that were sent to subscribers.
func (c *Counters) CountDeliveries(n int64) {
	if c != nil {
		c.Deliveries.Add(float64(n))
	}
}

// CountDrop counts a message that a subscriber does not get.
func (c *Counters) CountDrop() {
	if c != nil {
		c.Drops.Inc()
	}
}

// AttachCounters sets Policy.Counters for the given prefixes. The other prefixes inherit the
// counters, as they inherit settings. It must be called before t is shared.
func (t *Table) AttachCounters(byPrefix map[string]*Counters) {
	for i := range t.entries { // An entry comes after its parent.
		e := &t.entries[i]
		e.policy.Counters = byPrefix[e.prefix]

		inherits := e.parent != 0 || t.separator == ""
		if e.policy.Counters == nil && inherits {
			e.policy.Counters = t.entries[e.parent].policy.Counters
		}
	}
}
