package testkit

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// Ledger records the pushes of a test and their outcomes. Each payload is pushed only once and a
// failed push is not retried, so any duplicate is the node's fault.
type Ledger struct {
	keys []string

	mu        sync.Mutex
	Pushed    int                         // the number of payloads generated
	attempted map[string]map[string]bool  // by key: the payloads of all attempted stored pushes
	Stored    map[string]map[int64]string // by key and ID: the acknowledged stored payloads
	// by key: the IDs of all acknowledged pushes, stored or not
	Acked map[string][]int64
	// by key: the highest ID that a publisher or subscriber saw
	highestID  map[string]int64
	LowerBound map[string]int64 // the value of highestID when the current node started
	// error texts for new IDs that were not higher than LowerBound
	reusedIDErrors []string
}

// NewLedger returns an empty Ledger for pushes to the given keys.
func NewLedger(keys ...string) *Ledger {
	l := &Ledger{
		keys: keys, Acked: map[string][]int64{}, highestID: map[string]int64{}, LowerBound: map[string]int64{},
		Stored: map[string]map[int64]string{}, attempted: map[string]map[string]bool{},
	}
	for _, key := range keys {
		l.Stored[key], l.attempted[key] = map[int64]string{}, map[string]bool{}
	}
	return l
}

// payload returns a new payload, which consists of the publisher's number and an increasing number.
func (l *Ledger) payload(publisher int, key string, stored bool) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Pushed++
	payload := fmt.Sprintf(`"%d %d"`, publisher, l.Pushed)
	if stored {
		l.attempted[key][payload] = true
	}
	return payload
}

// recordID records a message ID that the node assigned.
func (l *Ledger) recordID(key string, id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id <= l.LowerBound[key] {
		l.reusedIDErrors = append(l.reusedIDErrors, fmt.Sprintf("%s: ID %d was assigned after a restart, and %d before it", key, id, l.LowerBound[key]))
	}
	l.highestID[key] = max(l.highestID[key], id)
}

// PublishAndKill pushes to all keys from several publishers until count pushes are acknowledged.
// Then it kills the node while the publishers continue.
func (l *Ledger) PublishAndKill(n *Node, publishers, count int) {
	l.PublishUntil(n, publishers, count, n.Kill)
}

// PublishUntil is like PublishAndKill, but calls the function "end" to stop the node.
func (l *Ledger) PublishUntil(n *Node, publishers, count int, end func()) {
	l.RecordRestart()
	var acks atomic.Int64
	var working sync.WaitGroup
	enough := make(chan struct{})
	for p := range publishers {
		working.Go(func() {
			for i := p; l.Push(n, p, i) == nil; i++ {
				if acks.Add(1) == int64(count) {
					close(enough)
				}
			}
		})
	}
	failed := make(chan struct{}) // This is closed when every publisher has stopped with an error.
	go func() { working.Wait(); close(failed) }()
	select {
	case <-enough:
	case <-failed:
	}
	end()
	<-failed
}

// RecordRestart records that a new node has started, so all further IDs must be higher than the IDs
// seen so far. All subscriptions that Watch opened on the previous node must have ended.
func (l *Ledger) RecordRestart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.LowerBound = maps.Clone(l.highestID)
}

// Push pushes one message and records the outcome. Every fifth message is unstored.
func (l *Ledger) Push(n *Node, publisher, i int) error {
	key, stored, expire := l.keys[i%len(l.keys)], i%5 != 0, "600"
	if !stored {
		expire = "0"
	}
	payload := l.payload(publisher, key, stored)
	id, err := n.TryPushID(key, payload, expire)
	if err != nil {
		return err
	}
	l.recordID(key, id)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Acked[key] = append(l.Acked[key], id)
	if stored {
		l.Stored[key][id] = payload
	}
	return nil
}

// Watch subscribes to key and records the IDs of the messages that arrive. When the connection
// ends, Watch sends these IDs on the returned channel.
func (l *Ledger) Watch(n *Node, key string) <-chan []int64 {
	p := n.Subscribe(key, "", "1")
	all := make(chan []int64, 1)
	go func() {
		defer p.Close()
		var ids []int64
		for {
			line, err := p.Reader.ReadBytes('\n')
			if err != nil {
				all <- ids
				return
			}
			var m SubscriberMessage
			if json.Unmarshal(line, &m) == nil { // Other lines hold the length of a message.
				l.recordID(key, m.ID)
				ids = append(ids, m.ID)
			}
		}
	}()
	return all
}

// Check reads the node's stored messages through each API and compares them with the acknowledged
// ones.
func (l *Ledger) Check(t *testing.T, n *Node) {
	t.Helper()
	for _, passed := range l.reusedIDErrors {
		t.Error(passed)
	}
	for _, key := range l.keys {
		stored := n.StoredMessages(key)
		l.checkKey(t, key, stored)
		if got := n.StoredMessagesCompat(key); !slices.Equal(got, stored) {
			t.Errorf("%s: the %d messages of /1/msg/get are not the %d of the v1 API", key, len(got), len(stored))
		}
		n.expectStored(key, stored)
	}
}

func (l *Ledger) checkKey(t *testing.T, key string, stored []StoredMessage) {
	t.Helper()
	missing, tried := maps.Clone(l.Stored[key]), maps.Clone(l.attempted[key])
	last, lastOf := int64(0), map[int]int{} // lastOf holds each publisher's last payload number.
	for _, m := range stored {
		if m.ID <= last {
			t.Errorf("%s: ID %d is stored after %d", key, m.ID, last)
		}
		if !tried[m.Payload] {
			t.Errorf("%s: %s with ID %d is duplicated, or was never pushed", key, m.Payload, m.ID)
		}
		if want := missing[m.ID]; want != "" && want != m.Payload {
			t.Errorf("%s: ID %d is %s, want the acknowledged %s", key, m.ID, m.Payload, want)
		}
		var publisher, number int
		fmt.Sscanf(m.Payload, `"%d %d"`, &publisher, &number)
		if number <= lastOf[publisher] {
			t.Errorf("%s: %s is stored after number %d of the same publisher", key, m.Payload, lastOf[publisher])
		}
		last, lastOf[publisher] = m.ID, number
		delete(tried, m.Payload)
		delete(missing, m.ID)
	}
	for id, payload := range missing {
		t.Errorf("%s: %s was acknowledged with ID %d and is missing", key, payload, id)
	}
}

// CountLost returns the number of acknowledged messages that are not stored.
func (l *Ledger) CountLost(n *Node) (count int) {
	n.T.Helper()
	for _, key := range l.keys {
		stored := n.StoredMessages(key)
		for id := range l.Stored[key] {
			if !slices.ContainsFunc(stored, func(m StoredMessage) bool { return m.ID == id }) {
				count++
			}
		}
	}
	return count
}

// CountUnacknowledged returns the number of stored messages that were not acknowledged.
func (l *Ledger) CountUnacknowledged(n *Node) (count int) {
	n.T.Helper()
	for _, key := range l.keys {
		for _, m := range n.StoredMessages(key) {
			if l.Stored[key][m.ID] == "" {
				count++
			}
		}
	}
	return count
}
