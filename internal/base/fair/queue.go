package fair

import "slices"

// Queue is a round-robin queue. The addresses take turns, and the items of one address come out
// oldest first. The zero value is an empty Queue. It is not safe for concurrent use.
type Queue[T any] struct {
	waiting map[Address][]T
	turns   []Address // addresses that have items, in the order of their turns
	size    int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.size }

// Has reports whether the queue contains items of an address.
func (q *Queue[T]) Has(from Address) bool { return len(q.waiting[from]) > 0 }

// Ahead returns an upper bound for the number of queued items that would leave the queue before a
// new item of the given address.
func (q *Queue[T]) Ahead(from Address) int {
	return min(q.size, (len(q.waiting[from])+1)*len(q.turns))
}

// Add appends an item to the items of an address.
func (q *Queue[T]) Add(from Address, item T) {
	if q.waiting == nil {
		q.waiting = make(map[Address][]T)
	}
	items := q.waiting[from]
	if len(items) == 0 {
		q.turns = append(q.turns, from)
	}
	q.waiting[from] = append(items, item)
	q.size++
}

// First returns the next item without removing it, or false if the queue is empty.
func (q *Queue[T]) First() (item T, ok bool) {
	if q.size == 0 {
		return item, false
	}
	return q.waiting[q.turns[0]][0], true
}

// Next removes and returns the next item, or false if the queue is empty.
func (q *Queue[T]) Next() (item T, ok bool) {
	return q.NextFunc(func(Address, T) bool { return true })
}

// NextFunc calls the function "accept" with the oldest item of each address in turn, and removes
// and returns the first item that it accepts. It returns false if there is none.
func (q *Queue[T]) NextFunc(accept func(from Address, item T) bool) (item T, ok bool) {
	for i, from := range q.turns {
		items := q.waiting[from]
		if !accept(from, items[0]) {
			continue
		}
		item = items[0]
		q.takeTurn(i, from, items)
		return item, true
	}
	return item, false
}

// NextOf removes and returns the oldest item of an address, or false if it has none.
func (q *Queue[T]) NextOf(from Address) (item T, ok bool) {
	if !q.Has(from) {
		return item, false
	}
	return q.NextFunc(func(a Address, _ T) bool { return a == from })
}

// Keep removes all items for which the function returns false.
func (q *Queue[T]) Keep(accept func(item T) bool) {
	q.size = 0
	q.turns = slices.DeleteFunc(q.turns, func(from Address) bool {
		items := slices.DeleteFunc(q.waiting[from], func(item T) bool { return !accept(item) })
		q.waiting[from] = items
		q.size += len(items)
		if len(items) == 0 {
			delete(q.waiting, from)
		}
		return len(items) == 0
	})
	if q.size == 0 {
		q.waiting, q.turns = nil, nil // Drop the map, because Go maps never shrink.
	}
}

// takeTurn removes the oldest item of the address at index i of q.turns. The slice "items" holds
// all items of that address. If the address has items left, it moves to the end of q.turns.
func (q *Queue[T]) takeTurn(i int, from Address, items []T) {
	var none T
	items[0] = none // the backing array may live long, so drop the reference
	copy(q.turns[1:i+1], q.turns[:i])
	q.turns = q.turns[1:]
	q.size--
	if q.size == 0 {
		q.waiting, q.turns = nil, nil // Drop the map, because Go maps never shrink.
		return
	}
	if len(items) == 1 {
		delete(q.waiting, from)
		return
	}
	q.waiting[from] = items[1:]
	q.turns = append(q.turns, from)
}
