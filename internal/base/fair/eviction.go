package fair

import "container/heap"

// EvictionSet tracks items, such as connections, that hold a limited resource while they wait for
// their peers. When the resource runs out, Evict removes the oldest item of the address that has
// the most. This rarely affects a well-behaved peer, whose item leaves the set quickly.
//
// The zero value is an empty EvictionSet. It is not safe for concurrent use.
type EvictionSet[T any] struct {
	byAddress map[Address]*addressItems[T]
	order     byCount[T]
	added     uint64
	size      int
}

// Entry is the entry of an item in an EvictionSet.
type Entry[T any] struct {
	Item       T
	owner      *addressItems[T] // nil after the item was removed
	prev, next *Entry[T]        // older and newer item of the same address
	number     uint64           // sequence number in the order of Add
}

// addressItems is the list of the items that one address has in an EvictionSet.
type addressItems[T any] struct {
	from           Address
	count          int
	oldest, newest *Entry[T]
	index          int // index in the heap EvictionSet.order
}

// Len returns the number of items.
func (c *EvictionSet[T]) Len() int { return c.size }

// Majority returns the address that has more than half of the items, or the zero address.
func (c *EvictionSet[T]) Majority() Address {
	if c.size == 0 || 2*c.order[0].count <= c.size {
		return Address{}
	}
	return c.order[0].from
}

// Top returns the address whose item Evict would remove, and the number of its items.
func (c *EvictionSet[T]) Top() (Address, int) {
	if c.size == 0 {
		return Address{}, 0
	}
	return c.order[0].from, c.order[0].count
}

// Count returns the number of items of an address.
func (c *EvictionSet[T]) Count(from Address) int {
	if items := c.byAddress[from]; items != nil {
		return items.count
	}
	return 0
}

// Add adds an item of an address, and returns its entry for Remove.
func (c *EvictionSet[T]) Add(from Address, item T) *Entry[T] {
	if c.byAddress == nil {
		c.byAddress = make(map[Address]*addressItems[T])
	}
	c.added++
	p := &Entry[T]{Item: item, number: c.added}
	m := c.byAddress[from]
	if m == nil {
		m = &addressItems[T]{from: from, count: 1, oldest: p, newest: p}
		c.byAddress[from] = m
		heap.Push(&c.order, m)
	} else {
		p.prev, m.newest.next, m.newest = m.newest, p, p
		m.count++
		heap.Fix(&c.order, m.index)
	}
	p.owner = m
	c.size++
	return p
}

// Remove takes p out of the set, and reports whether it was there.
func (c *EvictionSet[T]) Remove(p *Entry[T]) bool {
	m := p.owner
	if m == nil {
		return false
	}
	if p.prev != nil {
		p.prev.next = p.next
	} else {
		m.oldest = p.next
	}
	if p.next != nil {
		p.next.prev = p.prev
	} else {
		m.newest = p.prev
	}
	p.owner, p.prev, p.next = nil, nil, nil
	c.size--
	m.count--
	if m.count > 0 {
		heap.Fix(&c.order, m.index)
		return true
	}
	heap.Remove(&c.order, m.index)
	delete(c.byAddress, m.from)
	if c.size == 0 {
		c.byAddress, c.order = nil, nil // Drop the map, because Go maps never shrink.
	}
	return true
}

// Peek returns the item that Evict would remove, or false if the set is empty.
func (c *EvictionSet[T]) Peek() (item T, ok bool) {
	if c.size == 0 {
		return item, false
	}
	return c.order[0].oldest.Item, true
}

// Evict removes and returns the oldest item of the address that has the most items. In a tie, it
// takes the oldest item of those addresses. It returns false if the set is empty.
func (c *EvictionSet[T]) Evict() (item T, ok bool) {
	if c.size == 0 {
		return item, false
	}
	p := c.order[0].oldest
	c.Remove(p)
	return p.Item, true
}

// From returns the address of the item, or false if the item was removed.
func (p *Entry[T]) From() (from Address, ok bool) {
	if p.owner == nil {
		return from, false
	}
	return p.owner.from, true
}

// byCount is a heap of addresses, with the one that has the most items first.
type byCount[T any] []*addressItems[T]

func (b byCount[T]) Len() int { return len(b) }

func (b byCount[T]) Less(i, j int) bool {
	if b[i].count != b[j].count {
		return b[i].count > b[j].count
	}
	return b[i].oldest.number < b[j].oldest.number
}

func (b byCount[T]) Swap(i, j int) {
	b[i], b[j] = b[j], b[i]
	b[i].index, b[j].index = i, j
}

func (b *byCount[T]) Push(m any) {
	m.(*addressItems[T]).index = len(*b)
	*b = append(*b, m.(*addressItems[T]))
}

func (b *byCount[T]) Pop() any {
	last := len(*b) - 1
	m := (*b)[last]
	(*b)[last] = nil
	*b = (*b)[:last]
	return m
}
