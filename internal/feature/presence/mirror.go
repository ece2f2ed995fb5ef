package presence

import (
	"sync"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// mirrors holds this node's copies of the members on other nodes. It covers only the keys that have
// listeners on this node, that is, subscribers that get joins and leaves. Its size is limited by
// the subscriptions that the other nodes accept.
type mirrors struct {
	mu       sync.Mutex // guards all fields, and every mirror
	listened map[string]struct{}
	all      map[*mirror]struct{}
	size     int // number of members in all mirrors
}

// mirror holds the members of one other node.
type mirror struct {
	members map[string]map[string]mirrored // by key and client ID; has no empty maps
	stale   map[string]staleness           // the keys whose full list of members must be fetched
	// interrupt cancels the current request to the node, if that request only waits for changes. It
	// may be nil.
	interrupt func()
}

type mirrored struct {
	message.Sender
	isAnnounced bool // the listeners have been sent the member's join
}

// staleness says why a key needs a snapshot, which is the full list of its members on a node.
type staleness uint8

const (
	// firstListener means that the key has just got its first listener. The members in the snapshot
	// joined before that listener, so no joins are sent for them.
	firstListener staleness = iota + 1
	// missedChanges means that joins or leaves may have been missed. The listeners get a notice for
	// each difference between the snapshot and the mirror.
	missedChanges
)

type noticesByKey map[string][]gateway.Notice

func (n noticesByKey) add(key string, member message.Sender, left bool) {
	n[key] = append(n[key], gateway.Notice{Member: member, Left: left})
}

// setListening starts or stops mirroring key.
func (ms *mirrors) setListening(key string, hasListeners bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if !hasListeners {
		delete(ms.listened, key)
		for m := range ms.all {
			ms.size -= len(m.members[key])
			delete(m.members, key)
			delete(m.stale, key)
		}
		return
	}
	if ms.listened == nil {
		ms.listened = map[string]struct{}{}
	}
	ms.listened[key] = struct{}{}
	for m := range ms.all {
		m.markStale(key, firstListener)
		if m.interrupt != nil {
			m.interrupt()
			m.interrupt = nil
		}
	}
}

func (m *mirror) markStale(key string, why staleness) {
	if m.stale == nil {
		m.stale = map[string]staleness{}
	}
	m.stale[key] = why
}

// add returns a new, empty mirror.
func (ms *mirrors) add() *mirror {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.all == nil {
		ms.all = map[*mirror]struct{}{}
	}
	m := &mirror{members: map[string]map[string]mirrored{}}
	ms.all[m] = struct{}{}
	return m
}

// remove removes the mirror of a node that is gone, and returns the leaves of its members.
func (ms *mirrors) remove(m *mirror) noticesByKey {
	ms.mu.Lock()
	delete(ms.all, m)
	for _, members := range m.members {
		ms.size -= len(members)
	}
	ms.mu.Unlock()
	leaves := noticesByKey{}
	for key, members := range m.members {
		for _, member := range members {
			leaves.add(key, member.Sender, true)
		}
	}
	return leaves
}

// nextSnapshots returns the keys whose snapshots the next request to the node of m should ask for.
// If there are none, the function "interrupt" is called as soon as a key needs a snapshot.
func (ms *mirrors) nextSnapshots(m *mirror, interrupt func()) (keys [][]byte) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m.interrupt = nil
	if len(m.stale) == 0 {
		m.stale, m.interrupt = nil, interrupt
	}
	bytes := 0
	for key := range m.stale {
		keys = append(keys, []byte(key))
		bytes += len(key)
		if len(keys) == maxSnapshots || bytes > maxSnapshotKeyBytes {
			break
		}
	}
	return keys
}

// apply applies an answer of m's node to m, and returns the notices for the listeners.
func (ms *mirrors) apply(m *mirror, u update) noticesByKey {
	notices := noticesByKey{}
	if u.missed {
		ms.mu.Lock()
		for key := range ms.listened {
			m.markStale(key, missedChanges)
		}
		ms.mu.Unlock()
	}
	// Event loops also need ms.mu, so it is released after each change and each snapshot.
	for _, c := range u.changes {
		ms.applyChange(m, c, notices)
	}
	for key, members := range u.snapshots {
		ms.applySnapshot(m, key, members, notices)
	}
	return notices
}

func (ms *mirrors) applyChange(m *mirror, c change, notices noticesByKey) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	key := c.key()
	if _, isListened := ms.listened[key]; !isListened {
		return
	}
	switch member, err := decodeMember(c.member); {
	case err != nil:
		m.markStale(key, missedChanges)
	case c.isLeave():
		// The member may be unknown, if it left before the first snapshot.
		ms.delete(m, key, member.Client)
		notices.add(key, member, true)
	case !m.members[key][member.Client].isAnnounced:
		ms.put(m, key, mirrored{member, true})
		notices.add(key, member, false)
	}
}

func (ms *mirrors) applySnapshot(m *mirror, key string, members []message.Sender, notices noticesByKey) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	why, isStale := m.stale[key]
	if !isStale {
		return // The key has lost its listeners.
	}
	delete(m.stale, key)
	if why == missedChanges {
		ms.removeAbsent(m, key, members, notices)
	}
	for _, member := range members {
		if _, isKnown := m.members[key][member.Client]; isKnown {
			continue
		}
		ms.put(m, key, mirrored{member, why == missedChanges})
		if why == missedChanges {
			notices.add(key, member, false)
		}
	}
}

// removeAbsent removes the members of key that are not in the snapshot, and adds their leaves to
// notices.
func (ms *mirrors) removeAbsent(m *mirror, key string, snapshot []message.Sender, notices noticesByKey) {
	isPresent := make(map[string]bool, len(snapshot))
	for _, member := range snapshot {
		isPresent[member.Client] = true
	}
	for client, member := range m.members[key] {
		if !isPresent[client] {
			ms.delete(m, key, client)
			notices.add(key, member.Sender, true)
		}
	}
}

func (ms *mirrors) put(m *mirror, key string, member mirrored) {
	members := m.members[key]
	if members == nil {
		members = map[string]mirrored{}
		m.members[key] = members
	}
	before := len(members)
	members[member.Client] = member
	ms.size += len(members) - before
}

func (ms *mirrors) delete(m *mirror, key, client string) {
	members := m.members[key]
	before := len(members)
	delete(members, client)
	if len(members) == 0 {
		delete(m.members, key)
	}
	ms.size += len(members) - before
}

// count returns the number of members in all mirrors.
func (ms *mirrors) count() int {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.size
}
