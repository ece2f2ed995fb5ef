package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

// pushLog records the pushes to all nodes of a cluster and their outcomes. Each payload is pushed
// only once. A failed push is not retried, so its message may arrive once or not at all.
type pushLog struct {
	mu        sync.Mutex
	pushers   int
	attempted map[string]map[string]bool // by key: the payloads that were pushed
	// stored holds the message IDs of the acknowledged stored pushes, by key and payload. An ID is
	// 0 if the response did not include it.
	stored   map[string]map[string]int64
	unstored map[string]map[string]int64 // like stored, but for unstored messages
	failed   map[string]int              // the number of failed pushes, by error text

	// allowOvertaking allows later unstored messages to be delivered before a stored push whose
	// outcome is unknown. The message of that push is then in the store, but connected subscribers
	// do not receive it. See package channel, "Storing".
	allowOvertaking bool
}

func newPushLog() *pushLog {
	return &pushLog{
		attempted: map[string]map[string]bool{}, stored: map[string]map[string]int64{}, unstored: map[string]map[string]int64{},
		failed: map[string]int{},
	}
}

// newPusherID returns a new, unique number for a pusher.
func (a *pushLog) newPusherID() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pushers++
	return a.pushers
}

// payloadOf returns the payload of a push. It contains no characters that any protocol escapes.
func payloadOf(pusher, number int) string { return fmt.Sprintf("p%d-%d", pusher, number) }

// recordAttempt records a push before it is sent.
func (a *pushLog) recordAttempt(key, payload string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.attempted[key] == nil {
		a.attempted[key], a.stored[key], a.unstored[key] = map[string]bool{}, map[string]int64{}, map[string]int64{}
	}
	a.attempted[key][payload] = true
}

// recordResult records the outcome of a push.
func (a *pushLog) recordResult(key, payload string, stored bool, id int64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err != nil:
		a.failed[err.Error()]++
	case stored:
		a.stored[key][payload] = id
	default:
		a.unstored[key][payload] = id
	}
}

// acknowledged returns a copy of the acknowledged stored messages of key. If the parameter "live"
// is true, the result also includes the unstored messages.
func (a *pushLog) acknowledged(key string, live bool) map[string]int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := maps.Clone(a.stored[key])
	if all == nil {
		all = map[string]int64{}
	}
	if live {
		maps.Copy(all, a.unstored[key])
	}
	return all
}

// failures returns the number of failed pushes, by error text.
func (a *pushLog) failures() map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.failed)
}

// expectNoFailures checks that every push was acknowledged.
func (a *pushLog) expectNoFailures(t *testing.T) {
	t.Helper()
	for text, count := range a.failures() {
		t.Errorf("%d pushes failed: %s", count, text)
	}
}

// expectRetryableFailures checks that at most a tenth of the pushes failed, and that each error
// says that the push can be retried.
func (a *pushLog) expectRetryableFailures(t *testing.T) {
	t.Helper()
	refused := 0
	for text, count := range a.failures() {
		if !strings.Contains(text, "try again later") {
			t.Errorf("%d pushes failed: %s", count, text)
		}
		refused += count
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	tried := 0
	for _, payloads := range a.attempted {
		tried += len(payloads)
	}
	if refused > tried/10 {
		t.Errorf("%d of %d pushes were refused", refused, tried)
	}
}

// receivedMessage is a message as a client received it.
type receivedMessage struct {
	payload    string
	id         int64 // 0 if the protocol does not send IDs
	connection int   // the number of the connection on which it arrived
}

// expectDelivered waits until each client has all acknowledged messages that must reach it, and
// then stops the clients. It checks that no message is missing or duplicated, that all clients saw
// the same order, and that this order preserves the order of each pusher.
func (a *pushLog) expectDelivered(t *testing.T, clients ...*testClient) {
	t.Helper()
	for _, d := range clients {
		want := a.acknowledged(d.key, d.wantsUnstored)
		if !d.wantsStored {
			continue
		}
		testkit.Poll(func() bool { return len(d.missing(want)) == 0 })
	}
	// order holds the ID of each payload by key, as it was reported to any pusher or client.
	order := map[string]map[string]int64{}
	for _, d := range clients {
		d.stop()
		if d.wantsStored {
			d.expectStored(t, a)
		}
		if order[d.key] == nil {
			order[d.key] = a.acknowledged(d.key, true)
		}
		a.checkClient(t, d, order[d.key])
	}
	if t.Failed() {
		t.FailNow()
	}
}

// checkClient verifies the messages of one stopped client. The map "ids" holds the known IDs of the
// payloads of the client's key, and checkClient adds the IDs that this client received.
func (a *pushLog) checkClient(t *testing.T, d *testClient, ids map[string]int64) {
	t.Helper()
	got := d.messages()
	if d.wantsStored {
		missing := d.missing(a.acknowledged(d.key, d.wantsUnstored))
		if len(missing) > 0 {
			t.Errorf("%s: %d of %d acknowledged messages did not arrive: %.300v", d, len(missing), len(a.acknowledged(d.key, d.wantsUnstored)), missing)
		}
	}
	seen, last, lastOf := map[string]bool{}, int64(0), map[int]int{}
	acknowledged := map[string]bool{}
	for payload := range a.acknowledged(d.key, true) {
		acknowledged[payload] = true
	}
	for i, r := range got {
		var pusher, number int
		fmt.Sscanf(r.payload, "p%d-%d", &pusher, &number)
		switch {
		case !a.attempted[d.key][r.payload]:
			t.Errorf("%s: %q arrived but was never pushed to %s", d, r.payload, d.key)
		case seen[r.payload]:
			t.Errorf("%s: %s arrived twice, again as message %d, over connection %d", d, r.payload, i, r.connection)
		case acknowledged[r.payload] && number <= lastOf[pusher] && !d.allowsReordering:
			t.Errorf("%s: %s arrived after number %d of the same pusher", d, r.payload, lastOf[pusher])
		}
		seen[r.payload] = true
		// An unacknowledged push may be applied after its pusher has given up, so its order is not
		// checked.
		if acknowledged[r.payload] {
			lastOf[pusher] = number
		}
		if r.id == 0 {
			r.id = ids[r.payload]
		}
		if r.id == 0 {
			continue
		}
		if r.id <= last && !d.allowsReordering {
			t.Errorf("%s: %s with ID %d arrived after ID %d", d, r.payload, r.id, last)
		}
		if known := ids[r.payload]; known != 0 && known != r.id {
			t.Errorf("%s: %s arrived with ID %d, but other clients saw %d", d, r.payload, r.id, known)
		}
		last, ids[r.payload] = r.id, r.id
	}
	if gaps := d.reportedGaps(); len(gaps) > 0 && d.wantsStored {
		t.Errorf("%s: got gap notices although nothing was removed: %q", d, gaps)
	}
}

// expectStored checks that the client received every stored message up to its last ID, including
// those whose push was not acknowledged. The client must have started at the oldest message and
// must be stopped.
func (d *testClient) expectStored(t *testing.T, a *pushLog) {
	t.Helper()
	last, acknowledged := d.resumeID(), a.acknowledged(d.key, true)
	for _, s := range d.runningMember().WithT(t).StoredMessages(d.key) {
		payload := strings.Trim(s.Payload, `"`)
		if _, isAcknowledged := acknowledged[payload]; a.allowOvertaking && !isAcknowledged {
			continue
		}
		if s.ID <= last && len(d.missing(map[string]int64{payload: s.ID})) > 0 {
			t.Errorf("%s: %s with ID %d is stored, and did not arrive", d, payload, s.ID)
		}
	}
}

// expectStored checks that all members read the same stored messages for every key, and that these
// include all acknowledged ones.
func (a *pushLog) expectStored(t *testing.T, members ...*testkit.Member) {
	t.Helper()
	a.mu.Lock()
	keys := slices.Sorted(maps.Keys(a.attempted))
	a.mu.Unlock()
	for _, key := range keys {
		first := members[0].WithT(t).StoredMessages(key)
		for _, m := range members[1:] {
			if other := m.WithT(t).StoredMessages(key); !slices.Equal(first, other) {
				t.Errorf("%s: %s reads %d stored messages, %s reads %d", key, members[0].Name, len(first), m.Name, len(other))
			}
		}
		missing := a.acknowledged(key, false)
		last := int64(0)
		for _, s := range first {
			if s.ID <= last {
				t.Errorf("%s: ID %d is stored after %d", key, s.ID, last)
			}
			last = s.ID
			delete(missing, strings.Trim(s.Payload, `"`))
		}
		for payload := range missing {
			t.Errorf("%s: %s was acknowledged and is not stored", key, payload)
		}
	}
}
