package test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/internal/message"
)

// ledger records the pushes of a test and their outcomes. Each payload is pushed only once and a
// failed push is not retried, so any duplicate is the node's fault.
type ledger struct {
	keys []string

	mu             sync.Mutex
	pushed         int                         // the number of payloads generated
	attempted      map[string]map[string]bool  // by key: the payloads of all attempted stored pushes
	stored         map[string]map[int64]string // by key and ID: the acknowledged stored payloads
	acked          map[string][]int64          // by key: the IDs of all acknowledged pushes, stored or not
	highestID      map[string]int64            // by key: the highest ID that a publisher or subscriber saw
	lowerBound     map[string]int64            // the value of high when the current node started
	reusedIDErrors []string                    // error texts for IDs that were not above floor
}

func newLedger(keys ...string) *ledger {
	l := &ledger{
		keys: keys, acked: map[string][]int64{}, highestID: map[string]int64{}, lowerBound: map[string]int64{},
		stored: map[string]map[int64]string{}, attempted: map[string]map[string]bool{},
	}
	for _, key := range keys {
		l.stored[key], l.attempted[key] = map[int64]string{}, map[string]bool{}
	}
	return l
}

// payload returns a new payload, which consists of the publisher's number and an increasing number.
func (l *ledger) payload(publisher int, key string, stored bool) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pushed++
	payload := fmt.Sprintf(`"%d %d"`, publisher, l.pushed)
	if stored {
		l.attempted[key][payload] = true
	}
	return payload
}

// recordID records a message ID that the node assigned.
func (l *ledger) recordID(key string, id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id <= l.lowerBound[key] {
		l.reusedIDErrors = append(l.reusedIDErrors, fmt.Sprintf("%s: mid %d was given after a restart, and %d before it", key, id, l.lowerBound[key]))
	}
	l.highestID[key] = max(l.highestID[key], id)
}

// publish pushes to all keys from several publishers until count pushes are acknowledged. Then it
// kills the node while the publishers continue.
func (l *ledger) publish(n *node, publishers, count int) {
	l.publishUntil(n, publishers, count, n.kill)
}

// publishUntil is like publish, but calls end to stop the node.
func (l *ledger) publishUntil(n *node, publishers, count int, end func()) {
	l.recordRestart()
	var acks atomic.Int64
	var working sync.WaitGroup
	enough := make(chan struct{})
	for p := range publishers {
		working.Go(func() {
			for i := p; l.push(n, p, i) == nil; i++ {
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

// recordRestart records that a new node has started, so all further IDs must be higher than those
// seen so far. Any watcher of the previous node must have finished.
func (l *ledger) recordRestart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lowerBound = maps.Clone(l.highestID)
}

// push pushes one message and records the outcome. Every fifth message is unstored.
func (l *ledger) push(n *node, publisher, i int) error {
	key, stored, expire := l.keys[i%len(l.keys)], i%5 != 0, "600"
	if !stored {
		expire = "0"
	}
	payload := l.payload(publisher, key, stored)
	id, err := n.tryPushID(key, payload, expire)
	if err != nil {
		return err
	}
	l.recordID(key, id)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[key] = append(l.acked[key], id)
	if stored {
		l.stored[key][id] = payload
	}
	return nil
}

// tryPushID pushes a message and returns its ID. Any goroutine may call it.
func (n *node) tryPushID(key, payload, expire string) (id int64, err error) {
	resp, err := http.Post(n.adminURL("/v1/push/"+key+"?expire="+expire), "", strings.NewReader(payload))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	var pushed struct{ ID string }
	if err := json.Unmarshal(body, &pushed); err != nil || resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("push %.60s to %s: %s %.200s", payload, key, resp.Status, body)
	}
	return message.ParseID(pushed.ID)
}

// watch subscribes to key and records the IDs of the messages. When the node ends, it sends them on
// the returned channel.
func (l *ledger) watch(n *node, key string) <-chan []int64 {
	p := n.subscribe(key, "", "1")
	all := make(chan []int64, 1)
	go func() {
		defer p.Close()
		var ids []int64
		for {
			line, err := p.reader.ReadBytes('\n')
			if err != nil {
				all <- ids
				return
			}
			var m subscriberMessage
			if json.Unmarshal(line, &m) == nil { // Other lines hold the length of a message.
				l.recordID(key, m.ID)
				ids = append(ids, m.ID)
			}
		}
	}()
	return all
}

// check reads the node's stored messages through each API and compares them with the acknowledged
// ones.
func (l *ledger) check(t *testing.T, n *node) {
	t.Helper()
	for _, passed := range l.reusedIDErrors {
		t.Error(passed)
	}
	for _, key := range l.keys {
		stored := n.storedMessages(key)
		l.checkKey(t, key, stored)
		if got := n.storedMessagesCompat(key); !slices.Equal(got, stored) {
			t.Errorf("%s: the %d messages of /1/msg/get are not the %d of the v1 API", key, len(got), len(stored))
		}
		n.expectStored(key, stored)
	}
}

func (l *ledger) checkKey(t *testing.T, key string, stored []storedMessage) {
	t.Helper()
	missing, tried := maps.Clone(l.stored[key]), maps.Clone(l.attempted[key])
	last, lastOf := int64(0), map[int]int{} // by publisher
	for _, m := range stored {
		if m.id <= last {
			t.Errorf("%s: mid %d stands behind %d", key, m.id, last)
		}
		if !tried[m.payload] {
			t.Errorf("%s: %s with mid %d is there twice, or nobody stored it", key, m.payload, m.id)
		}
		if want := missing[m.id]; want != "" && want != m.payload {
			t.Errorf("%s: mid %d is %s, acknowledged was %s", key, m.id, m.payload, want)
		}
		var publisher, number int
		if fmt.Sscanf(m.payload, `"%d %d"`, &publisher, &number); number <= lastOf[publisher] {
			t.Errorf("%s: %s stands behind number %d of the same publisher", key, m.payload, lastOf[publisher])
		}
		last, lastOf[publisher] = m.id, number
		delete(tried, m.payload)
		delete(missing, m.id)
	}
	for id, payload := range missing {
		t.Errorf("%s: %s was acknowledged with mid %d and is gone", key, payload, id)
	}
}

// countLost returns the number of acknowledged messages that are not stored.
func (l *ledger) countLost(n *node) (count int) {
	n.t.Helper()
	for _, key := range l.keys {
		stored := n.storedMessages(key)
		for id := range l.stored[key] {
			if !slices.ContainsFunc(stored, func(m storedMessage) bool { return m.id == id }) {
				count++
			}
		}
	}
	return count
}

// countUnacknowledged returns the number of stored messages that were not acknowledged.
func (l *ledger) countUnacknowledged(n *node) (count int) {
	n.t.Helper()
	for _, key := range l.keys {
		for _, m := range n.storedMessages(key) {
			if l.stored[key][m.id] == "" {
				count++
			}
		}
	}
	return count
}

// storedMessage is a message as it is read back.
type storedMessage struct {
	id      int64
	payload string
}

// storedMessages reads all stored messages of key through the v1 API, page by page.
func (n *node) storedMessages(key string) (all []storedMessage) {
	n.t.Helper()
	for after := "0"; after != ""; {
		page := n.history(key, "limit=100&after="+after)
		for _, m := range page.Messages {
			id, err := message.ParseID(m.ID)
			if err != nil {
				n.t.Fatal(err)
			}
			all = append(all, storedMessage{id, string(m.Payload)})
		}
		after = page.Next
	}
	return all
}

// historyPage is the response of GET /v1/keys/{key}/messages.
type historyPage struct {
	Messages []struct {
		ID, Base64, Expires string
		Payload             json.RawMessage
	}
	Next string
}

// history reads one page of the stored messages of key.
func (n *node) history(key, query string) (p historyPage) {
	n.t.Helper()
	a := doHTTP(n.t, "GET", n.adminURL("/v1/keys/"+url.PathEscape(key)+"/messages?"+query), "")
	if err := json.Unmarshal([]byte(a.body), &p); err != nil || a.status != http.StatusOK {
		n.t.Fatalf("messages of %s, %s: %d %.200s", key, query, a.status, a.body)
	}
	return p
}

// storedMessagesCompat reads all that is stored for key as clients of gopush-cluster do.
func (n *node) storedMessagesCompat(key string) (all []storedMessage) {
	n.t.Helper()
	a := doHTTP(n.t, "GET", n.publicURL("/1/msg/get?m=0&k="+url.QueryEscape(key)), "")
	var got struct {
		Data struct{ Msgs []subscriberMessage }
		Ret  int
	}
	if err := json.Unmarshal([]byte(a.body), &got); err != nil || got.Ret != 0 {
		n.t.Fatalf("/1/msg/get of %s: %.200s", key, a.body)
	}
	for _, m := range got.Data.Msgs {
		all = append(all, storedMessage{m.ID, string(m.Msg)})
	}
	return all
}

// expectStored resumes key from the beginning and checks that the client receives exactly want.
func (n *node) expectStored(key string, want []storedMessage) {
	n.t.Helper()
	p := n.subscribe(key, "", "1", "0")
	defer p.Close()
	prev := int64(0)
	for i, w := range want {
		m := p.next()
		if m.ID != w.id || string(m.Msg) != w.payload || m.Prev == nil || *m.Prev != prev {
			n.t.Fatalf("%s: message %d of a resume is %s with mid %d, want %s with mid %d after %d", key, i, m.Msg, m.ID, w.payload, w.id, prev)
		}
		prev = w.id
	}
	expectNoPending(n.t, n, p, url.PathEscape(key))
}
