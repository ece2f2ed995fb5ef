package occupancy

import (
	"hash/maphash"
	"iter"
	"maps"
	"sync"
	"time"
)

// nameList holds the users and keys that are on this node, or recently were. It is divided into
// shards, so that an event loop never waits long for a lock.
type nameList struct {
	grace   func() time.Duration
	started time.Time
	seed    maphash.Seed
	shards  [64]shard
	next    int // the shard at which the method "changes" continues; only that method uses it
}

type shard struct {
	mu      sync.Mutex
	entries map[string]entry
	// unsettled holds the names that may need a report to the leader: all names whose arrival is
	// not reported yet, all that have left, and possibly others.
	unsettled map[string]struct{}
	// refused holds the present names for which no client could pay, each with its latest client.
	refused   map[string]Client
	leftBytes int // the memory, in bytes, of the entries whose name has left
}

type entry struct {
	arrived, left int64 // in Unix milliseconds
	// the end of the grace period, relative to nameList.started; valid if count is 0
	graceEnds   time.Duration
	count       int32 // arrivals minus departures
	isAdmitted  bool  // a client has paid for the visit
	isReported  bool  // the leader has confirmed the arrival
	missedSweep bool  // markUnreported was called during the grace period
}

// maxLeftBytes limits the memory that a shard uses for names that have left. All shards together
// hold about 400,000 of them. Beyond the limit, a name is forgotten as soon as it leaves.
const maxLeftBytes = 1 << 20

func entryBytes(name string) int { return len(name) + 128 }

// isGone reports whether the node no longer counts the name as present. A name that came and went
// while the leader could not be reached stays present until it is reported, so that its visit still
// causes events.
func (e entry) isGone(now time.Duration) bool {
	return e.count == 0 && !e.needsReport() && now >= e.graceEnds
}

// needsReport reports whether the leader has to be told of the arrival.
func (e entry) needsReport() bool { return e.isAdmitted && !e.isReported }

func newNameList(grace func() time.Duration) *nameList {
	nl := &nameList{grace: grace, started: time.Now(), seed: maphash.MakeSeed()}
	for i := range nl.shards {
		nl.shards[i].entries = map[string]entry{}
	}
	return nl
}

func (nl *nameList) now() time.Duration { return time.Since(nl.started) }

// lock returns the shard of name, which the caller must unlock.
func (nl *nameList) lock(name string) *shard {
	s := &nl.shards[maphash.String(nl.seed, name)%uint64(len(nl.shards))]
	s.mu.Lock()
	return s
}

func (s *shard) unsettle(name string) {
	if s.unsettled == nil {
		s.unsettled = map[string]struct{}{}
	}
	s.unsettled[name] = struct{}{}
}

func (s *shard) remove(name string) {
	delete(s.entries, name)
	delete(s.unsettled, name)
}

func (nl *nameList) arrive(name string) {
	s := nl.lock(name)
	defer s.mu.Unlock()
	e, exists := s.entries[name]
	if exists && e.count == 0 {
		s.leftBytes -= entryBytes(name)
	}
	if !exists || e.isGone(nl.now()) {
		e = entry{arrived: time.Now().UnixMilli()}
	}
	if e.missedSweep {
		e.isReported, e.missedSweep = false, false
	}
	e.count++
	s.entries[name] = e
}

// needsAdmission reports whether name is present, and no client has paid for its visit.
func (nl *nameList) needsAdmission(name string) bool {
	s := nl.lock(name)
	defer s.mu.Unlock()
	return s.entries[name].needsAdmission()
}

func (e entry) needsAdmission() bool { return e.count > 0 && !e.isAdmitted }

// setAdmission records whether a client has paid for the visit of name.
func (nl *nameList) setAdmission(name string, by Client, isAdmitted bool) {
	s := nl.lock(name)
	defer s.mu.Unlock()
	switch e, exists := s.entries[name]; {
	case exists && isAdmitted:
		e.isAdmitted = true
		s.entries[name] = e
		s.unsettle(name)
		delete(s.refused, name)
	case !e.needsAdmission():
	case s.refused == nil:
		s.refused = map[string]Client{name: by}
	default:
		s.refused[name] = by
	}
}

// refused yields the names that wait for admission, with their clients. It holds no lock meanwhile.
func (nl *nameList) refused() iter.Seq2[string, Client] {
	return func(yield func(string, Client) bool) {
		for i := range nl.shards {
			s := &nl.shards[i]
			s.mu.Lock()
			if len(s.refused) == 0 {
				s.refused = nil // A map keeps its memory when it becomes empty.
			}
			refused := maps.Clone(s.refused)
			s.mu.Unlock()
			for name, by := range refused {
				if !yield(name, by) {
					return
				}
			}
		}
	}
}

// leave undoes one call of arrive. The result isKept is false if it had to forget the name at once,
// without a grace period, because the shard has reached maxLeftBytes. The result wasRefused is true
// if a visit has ended for which no client has paid. Such a departure is still reported, because
// the leader may have counted the name as present on account of this node.
func (nl *nameList) leave(name string) (isKept, wasRefused bool) {
	s := nl.lock(name)
	defer s.mu.Unlock()
	e := s.entries[name]
	if e.count == 0 {
		return true, false
	}
	e.count--
	if e.count == 0 {
		wasRefused = !e.isAdmitted
		delete(s.refused, name)
		if s.leftBytes >= maxLeftBytes {
			s.remove(name)
			return false, wasRefused
		}
		e.left, e.graceEnds = time.Now().UnixMilli(), nl.now()+nl.grace()
		s.leftBytes += entryBytes(name)
		s.unsettle(name)
	}
	s.entries[name] = e
	return true, wasRefused
}

// has reports whether name counts as present on this node.
func (nl *nameList) has(name string) bool {
	s := nl.lock(name)
	defer s.mu.Unlock()
	e, exists := s.entries[name]
	return exists && !e.isGone(nl.now())
}

// changes returns a batch of the changes that the leader has not confirmed.
func (nl *nameList) changes() (b batch) {
	for i := 0; i < len(nl.shards) && !b.isFull(); i++ {
		nl.shards[nl.next].collect(&b, nl.now())
		nl.next = (nl.next + 1) % len(nl.shards)
	}
	return b
}

func (s *shard) collect(b *batch, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.unsettled {
		switch e := s.entries[name]; {
		case b.isFull():
			return
		case e.needsReport():
			b.add(change{[]byte(name), true, e.arrived})
		case e.isGone(now):
			b.add(change{[]byte(name), false, e.left})
		case e.count > 0:
			delete(s.unsettled, name)
		}
	}
	if len(s.unsettled) == 0 {
		s.unsettled = nil // A map keeps its memory when it becomes empty.
	}
}

// confirm records that the leader has processed the changes.
func (nl *nameList) confirm(changes []change) {
	for _, c := range changes {
		name := string(c.Name)
		s := nl.lock(name)
		switch e, exists := s.entries[name]; {
		case exists && c.IsPresent:
			e.isReported = true
			s.entries[name] = e
		case exists && e.isGone(nl.now()):
			s.remove(name)
			s.leftBytes -= entryBytes(name)
		}
		s.mu.Unlock()
	}
}

// present yields the names that count as present on this node. It holds no lock meanwhile.
func (nl *nameList) present() iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range nl.shards {
			for _, name := range nl.shards[i].present(nl.now()) {
				if !yield(name) {
					return
				}
			}
		}
	}
}

func (s *shard) present(now time.Duration) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := make([]string, 0, len(s.entries))
	for name, e := range s.entries {
		if !e.isGone(now) {
			names = append(names, name)
		}
	}
	return names
}

// markUnreported makes the node report the selected names again: the connected names at once, and
// the others if they return.
func (nl *nameList) markUnreported(selects func(name string) bool) {
	for i := range nl.shards {
		s := &nl.shards[i]
		s.mu.Lock()
		for name, e := range s.entries {
			if !selects(name) {
				continue
			}
			if e.count > 0 {
				e.isReported = false
				s.unsettle(name)
			} else {
				e.missedSweep = true
			}
			s.entries[name] = e
		}
		s.mu.Unlock()
	}
}
