package fair

import "container/list"

// In a rush, one of patientShare turns is still given in order, so that no item waits for ever.
const patientShare = 4

// RushQueue is a round-robin queue for clients that give up after a while. Unlike a Queue, it also
// finds the newest items, and removes any item in constant time. The zero value is an empty
// RushQueue. It is not safe for concurrent use.
type RushQueue[T comparable] struct {
	items     map[T]*list.Element // the elements of rushAddress.items
	addresses map[Address]*rushAddress
	turns     list.List // all addresses that have items, in the order of their turns
	newcomers list.List // the addresses that may have an early turn, the newest first
	rushed    uint      // calls of Rush
}

// rushAddress is an address that has items in a RushQueue.
type rushAddress struct {
	from           Address
	items          list.List     // the oldest first
	turn, newcomer *list.Element // its places in the lists of the queue; newcomer may be nil
	rushed         uint          // turns that it got from Rush
}

// Len returns the number of items.
func (q *RushQueue[T]) Len() int { return len(q.items) }

// Add adds an item of an address. If the address has no other items and isIdle is true, Rush
// prefers the address until it has had one turn.
func (q *RushQueue[T]) Add(from Address, item T, isIdle bool) {
	if q.items == nil {
		q.items, q.addresses = map[T]*list.Element{}, map[Address]*rushAddress{}
	}

	a := q.addresses[from]
	if a == nil {
		a = &rushAddress{from: from}
		q.addresses[from] = a
		a.turn = q.turns.PushBack(a)
		if isIdle {
			a.newcomer = q.newcomers.PushFront(a)
		}
	}
	q.items[item] = a.items.PushBack(item)
}

// Oldest returns the oldest item of the next address in turn that the function accepts, or false if
// there is none.
func (q *RushQueue[T]) Oldest(accept func(Address) bool) (item T, ok bool) {
	if a := findAddress(accept, &q.turns); a != nil {
		return a.items.Front().Value.(T), true
	}
	return item, false
}

// Rush is like Oldest, but mostly prefers the addresses that have just arrived, and the newest item
// of an address. The caller must take the item.
func (q *RushQueue[T]) Rush(accept func(Address) bool) (item T, ok bool) {
	q.rushed++
	a := findAddress(accept, &q.newcomers)
	if a == nil || q.rushed%patientShare == 0 {
		a = findAddress(accept, &q.turns)
	}
	if a == nil {
		return item, false
	}

	// Each address counts for itself, because its turns may never coincide with the queue's share.
	a.rushed++
	if a.rushed%patientShare == 0 {
		return a.items.Front().Value.(T), true
	}
	return a.items.Back().Value.(T), true
}

func findAddress(accept func(Address) bool, addresses *list.List) *rushAddress {
	for e := addresses.Front(); e != nil; e = e.Next() {
		if a := e.Value.(*rushAddress); accept(a.from) {
			return a
		}
	}
	return nil
}

// Take removes an item that is in the queue, and ends the turn of its address.
func (q *RushQueue[T]) Take(from Address, item T) {
	a := q.addresses[from]
	q.turns.MoveToBack(a.turn)
	q.endPreference(a)
	q.Remove(from, item)
}

// Remove removes an item that is in the queue. Its address keeps its turn if it has other items.
func (q *RushQueue[T]) Remove(from Address, item T) {
	a := q.addresses[from]
	a.items.Remove(q.items[item])
	delete(q.items, item)

	if a.items.Len() == 0 {
		q.turns.Remove(a.turn)
		q.endPreference(a)
		delete(q.addresses, from)
	}
	if len(q.items) == 0 {
		q.items, q.addresses = nil, nil // Drop the maps, because Go maps never shrink.
	}
}

func (q *RushQueue[T]) endPreference(a *rushAddress) {
	if a.newcomer != nil {
		q.newcomers.Remove(a.newcomer)
		a.newcomer = nil
	}
}
