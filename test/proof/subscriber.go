package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// subscriber is a simulated client that subscribes to one key. It connects, reads, sometimes lags,
// disconnects, and later resumes on any node. Its connections are numbered.
type subscriber struct {
	r        *run
	number   int
	protocol *subscriberProtocol
	key      *keyLog
	rng      *rand.Rand // owned by the subscriber's goroutine
	lags     bool       // the subscriber sometimes stops reading

	// The following fields are set only for the client of a member.
	member  *member
	home    *Node // the only node to which the client connects
	startID int64 // the client reads the messages after this ID

	// The following fields are also owned by the subscriber's goroutine.
	// second key that the connection subscribes to, whose messages are not checked; may be nil
	secondKey   *keyLog
	hasColdKey  bool                      // the subscriber has a cold key and is mostly offline
	rate        int                       // connection speed in bytes per second; 0 means no limit
	stall       *stall                    // lets a scenario pause the subscriber; may be nil
	positions   map[string]streamPosition // positions of a Centrifuge client, by channel
	lastEventID string                    // position of an EventSource, a Pusher client or a reader
	wsPath      string                    // names the page of a Pusher client

	mu          sync.Mutex
	events      []event
	received    map[int]bool // push numbers of the received messages
	lastID      int64        // highest message ID received
	connNumber  int          // number of the current connection
	node        string       // node of the current connection
	closeReason error        // why the last connection ended
	open        bool         // whether the subscriber has a connection that has subscribed

	// disconnecting means that the connection is being closed. It is guarded by mu.
	disconnecting bool
}

// subscriberProtocol is a protocol with which subscribers subscribe.
type subscriberProtocol struct {
	name              string
	resumes           bool // resumes from a message ID, and so receives all stored messages
	getsGapNotices    bool // receives gap notices
	usesConsumerGroup bool // unacknowledged messages may be delivered again
	storedOnly        bool // receives only stored messages
	listen            func(ctx context.Context, sub *subscriber, n *Node) error

	// noticesOnly means that the client starts with new messages, keeps its position by itself, and
	// can learn of a gap only from a gap notice.
	noticesOnly bool
	// mayRepeat means that a new connection may deliver the last messages of earlier ones again.
	mayRepeat bool
}

// readsStore reports whether the protocol reads messages from the store instead of receiving them
// as they are emitted.
func (p *subscriberProtocol) readsStore() bool { return p.storedOnly || p.usesConsumerGroup }

// The kinds of event in the history of a subscriber.
const (
	eventOpened  = 'o' // a connection was subscribed
	eventMessage = 'm' // a message arrived
	eventGap     = 'g' // a gap notice arrived; id is the first message that is still available
	eventAcked   = 'a' // the server confirmed the XACK of a message
	eventClosed  = 'c' // the connection ended
	// a Centrifuge app loaded its state, which includes all messages up to the event's ID
	eventStateLoaded = 's'
	eventNewPage     = 'p' // a new page, which starts with new messages, replaced a Pusher client
)

type event struct {
	kind       byte
	connNumber int32
	number     int32 // push number of the message
	at         time.Duration
	id         int64 // message ID; 0 if the protocol does not send it
	prev       int64 // ID of the previous stored message; -1 if the protocol does not send it
	// remembersNotices is used with eventOpened. It means that the client has been connected
	// before, and does not report the gaps of earlier connections again.
	remembersNotices bool
}

func (sub *subscriber) String() string {
	if sub.member != nil {
		return fmt.Sprintf("the user %q (%s of %q at %s)", sub.member.user, sub.protocol.name, sub.key.name, sub.home.Name)
	}
	return fmt.Sprintf("subscriber %d (%s of %q)", sub.number, sub.protocol.name, sub.key.name)
}

// run connects and disconnects repeatedly until ctx ends.
func (sub *subscriber) run(ctx context.Context) {
	for ctx.Err() == nil {
		sub.waitOffline(ctx, sub.offlineTime())
		if sub.hasColdKey {
			sub.r.connectingKey.Store(sub.key)
		}
		connCtx, cancel := sub.connectionContext(ctx)
		sub.listen(connCtx)
		cancel()
	}
}

// listen connects to any node and reads until the connection or ctx ends.
func (sub *subscriber) listen(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nodes := sub.r.cfg.Topology.Nodes
	sub.recordClosed(sub.protocol.listen(ctx, sub, nodes[sub.rng.IntN(len(nodes))]))
}

// keyNames returns the keys to which the subscriber subscribes.
func (sub *subscriber) keyNames() []string {
	if sub.secondKey == nil {
		return []string{sub.key.name}
	}
	return []string{sub.secondKey.name, sub.key.name}
}

// token returns the connection JWT of a member's client, or "" for an anonymous subscriber.
func (sub *subscriber) token() string {
	if sub.member == nil {
		return ""
	}
	return sub.member.token
}

// reportFatal records a finding for an answer after which a real client would never reconnect, and
// returns the answer as an error. The subscriber reconnects anyway, so that the run can find more
// problems.
func (sub *subscriber) reportFatal(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if !sub.member.isLosingAccess() {
		sub.r.ledger.addFinding(Refused, "%v would give up at %.3f s: %v", sub, sub.r.ledger.now().Seconds(), err)
	}
	return err
}

// offlineTime returns how long the subscriber stays offline. After the load has ended, it
// reconnects almost immediately.
func (sub *subscriber) offlineTime() time.Duration {
	if sub.r.isSettling() {
		return 20 * time.Millisecond
	}
	if sub.hasColdKey {
		return randomDuration(sub.rng, min(maxColdKeyOfflineTime, sub.r.cfg.Duration))
	}
	switch sub.rng.IntN(10) {
	case 0:
		return randomDuration(sub.rng, 3*sub.r.cfg.Load.ConnectionTime)
	case 1, 2, 3:
		return randomDuration(sub.rng, sub.r.cfg.Load.ConnectionTime/3)
	}
	return randomDuration(sub.rng, 100*time.Millisecond)
}

// waitOffline waits for the given time. It returns early if the load ends meanwhile.
func (sub *subscriber) waitOffline(ctx context.Context, offline time.Duration) {
	if sub.r.isSettling() {
		sleep.For(ctx, offline)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, offline)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-sub.r.loadDone:
	}
}

// connectionContext returns a context that ends when the subscriber disconnects. After the load has
// ended, connections have no time limit.
func (sub *subscriber) connectionContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if sub.r.isSettling() {
		return context.WithCancel(ctx)
	}
	longest := sub.r.cfg.Load.ConnectionTime
	if sub.rng.IntN(3) == 0 && !sub.hasColdKey {
		longest *= 7
	}
	ctx, cancel := context.WithCancel(ctx)
	// The timer does not close a connection once run.probe has begun. A reconnecting client could
	// miss the unstored probe message through no fault of the node. A new connection could also
	// hide that the old connection received nothing.
	timer := time.AfterFunc(randomDuration(sub.rng, longest), func() {
		sub.mu.Lock()
		defer sub.mu.Unlock()
		if ctx.Err() == nil && !sub.r.probing.Load() {
			sub.disconnecting = true
			cancel()
		}
	})
	return ctx, func() {
		timer.Stop()
		sub.mu.Lock()
		defer sub.mu.Unlock()
		sub.disconnecting = false
		cancel()
	}
}

// isStablyConnected reports whether the subscriber has subscribed and is not about to disconnect.
func (sub *subscriber) isStablyConnected() bool {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.open && !sub.disconnecting
}

// recordSubscribed records that a connection to n has subscribed.
func (sub *subscriber) recordSubscribed(n *Node) { sub.recordConnected(n, false) }

// recordSubscribedOnce calls recordSubscribed, unless the current connection has already
// subscribed.
func (sub *subscriber) recordSubscribedOnce(n *Node) {
	if !sub.isOpen() {
		sub.recordSubscribed(n)
	}
}

// isOpen reports whether the subscriber has a connection that has subscribed.
func (sub *subscriber) isOpen() bool {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.open
}

// recordConnected records that a connection to n has subscribed. The boolean argument says whether
// the client remembers the gap notices that it has already reported.
func (sub *subscriber) recordConnected(n *Node, again bool) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.connNumber++
	sub.node, sub.open = n.Name, true
	sub.record(event{kind: eventOpened, id: sub.lastID, remembersNotices: again})
}

// recordClosed notes that the connection has ended.
func (sub *subscriber) recordClosed(reason error) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.closeReason = reason
	if sub.open {
		sub.open = false
		sub.record(event{kind: eventClosed})
	}
}

// record appends an event. The caller must hold sub.mu.
func (sub *subscriber) record(e event) {
	e.connNumber, e.at = int32(sub.connNumber), sub.r.ledger.now()
	sub.events = append(sub.events, e)
}

// recordMessage records a received message. If the parameter "exact" is true, text is the payload
// exactly as it was pushed. Otherwise text is the string decoded from JSON.
func (sub *subscriber) recordMessage(text string, exact bool, id, prev int64) {
	number := sub.identifyPush(text, exact, id)
	sub.mu.Lock()
	sub.record(event{kind: eventMessage, number: int32(number), id: id, prev: prev})
	sub.received[number] = true
	sub.lastID = max(sub.lastID, id)
	sub.mu.Unlock()
	sub.stall.wait()
	sub.maybeLag()
}

// checkPrev records a finding if a node has sent a negative ID of the previous stored message. The
// checks at the end of the run cannot detect this, because in event.prev, -1 means that the
// protocol sends no such ID.
func (sub *subscriber) checkPrev(id, prev int64) {
	if prev < 0 {
		sub.r.ledger.addFinding(Corrupted, "%v, connection %d: ID %d has the negative prev %d", sub, sub.connNumber, id, prev)
	}
}

// identifyPush returns the number of the push that a message belongs to. If the payload is wrong,
// it records a finding and returns -1.
func (sub *subscriber) identifyPush(text string, exact bool, id int64) int {
	unquoted := text
	if exact && len(text) > 1 && text[0] == '"' {
		unquoted = text[1 : len(text)-1]
	}
	key, number, ok := parsePayload(unquoted)
	switch p := sub.key.findPush(number); {
	case !ok:
		sub.r.ledger.addFinding(Corrupted, "%v, connection %d: ID %d has a payload that was never pushed: %.100q", sub, sub.connNumber, id, text)
	case key != sub.key.index:
		sub.r.ledger.addFinding(Corrupted, "%v, connection %d: ID %d was pushed to key %d: %.100q", sub, sub.connNumber, id, key, text)
	case p == nil || unquoted != p.text || exact && text != p.payload():
		sub.r.ledger.addFinding(Corrupted, "%v, connection %d: ID %d has a payload that differs from the pushed one: %.100q", sub, sub.connNumber, id, text)
	default:
		return number
	}
	return -1
}

// recordGap records a gap notice. The argument is the first message ID that is still available, or
// 0 if the notice has no ID.
func (sub *subscriber) recordGap(from int64) {
	sub.mu.Lock()
	sub.record(event{kind: eventGap, id: from})
	sub.mu.Unlock()
	sub.stall.wait()
}

// recordLoadedState records that a Centrifuge app has loaded its state, which includes all messages
// up to the given ID.
func (sub *subscriber) recordLoadedState(id int64) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.record(event{kind: eventStateLoaded, id: id})
}

// recordAcks records that the server confirmed the acknowledgement of these messages.
func (sub *subscriber) recordAcks(ids []int64) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	for _, id := range ids {
		sub.record(event{kind: eventAcked, id: id})
	}
}

// maybeLag occasionally pauses the subscriber for up to three seconds, if sub.lags is set.
func (sub *subscriber) maybeLag() {
	if sub.lags && !sub.r.isSettling() && sub.rng.IntN(300) == 0 {
		time.Sleep(randomDuration(sub.rng, 3*time.Second))
	}
}

// resumeID returns the message ID after which the subscriber resumes.
func (sub *subscriber) resumeID() int64 {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.lastID
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }
