package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// device is a simulated client that subscribes to one key. It connects, reads, sometimes lags,
// disconnects, and later resumes on any node. Each connection is called a visit.
type device struct {
	r      *run
	number int
	how    *dialect
	key    *keyLog
	draw   *rand.Rand // owned by the device's goroutine
	slack  bool       // the device sometimes stops reading

	// The following fields are also owned by the device's goroutine.
	second      *keyLog                   // another key on the connection, which is ignored; or nil
	isRare      bool                      // the device has a rare key and is mostly offline
	rate        int                       // link speed in bytes per second; 0 means no limit
	stall       *stall                    // where a scenario stops the device, or nil
	positions   map[string]streamPosition // positions of a Centrifuge client, by channel
	lastEventID string                    // position of an EventSource

	mu     sync.Mutex
	events []event
	has    map[int]bool // numbers of the received messages
	last   int64        // highest message ID received
	visit  int          // number of the current connection
	node   string       // node of the current connection
	why    error        // why the last connection ended
	open   bool         // a connection is subscribed

	leaving bool // The visit is over, but its connection may still be open. It is guarded by mu.
}

// dialect is a protocol with which devices subscribe.
type dialect struct {
	name    string
	resumes bool // resumes from a message ID, and so receives all stored messages
	told    bool // receives gap notices
	group   bool // unacknowledged messages may be delivered again
	stored  bool // receives only stored messages
	listen  func(ctx context.Context, d *device, n *Node) error

	// noticesOnly means that the client starts with new messages, keeps its position by itself, and
	// can learn of a gap only from a gap notice.
	noticesOnly bool
}

// reads reports whether the protocol reads messages from the store instead of receiving them as
// they are emitted.
func (d *dialect) reads() bool { return d.stored || d.group }

// The kinds of event in the history of a device.
const (
	opened   = 'o' // a connection was subscribed
	got      = 'm' // a message arrived
	gap      = 'g' // a gap notice arrived; mid is the first message that is still available
	answered = 'a' // the server confirmed the acknowledgement of a message
	closed   = 'c' // the connection ended
	loaded   = 's' // the app loaded a state that includes all messages up to mid
)

type event struct {
	what   byte
	visit  int32
	number int32 // message number
	at     time.Duration
	mid    int64 // 0 if the protocol does not send it
	prev   int64 // -1 if the protocol does not send it
	// for opened: the client has been connected before and does not repeat earlier gap notices
	again bool
}

func (d *device) String() string {
	return fmt.Sprintf("device %d (%s of %q)", d.number, d.how.name, d.key.name)
}

// run connects and disconnects repeatedly until ctx ends.
func (d *device) run(ctx context.Context) {
	for ctx.Err() == nil {
		d.rest(ctx, d.away())
		if d.isRare {
			d.r.inFocus.Store(d.key)
		}
		visit, cancel := d.stay(ctx)
		d.listen(visit)
		cancel()
	}
}

// listen connects to any node and reads until the connection or ctx ends.
func (d *device) listen(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nodes := d.r.cfg.Topology.Nodes
	if d.how.noticesOnly {
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return n.IsReleased })
	}
	d.left(d.how.listen(ctx, d, nodes[d.draw.IntN(len(nodes))]))
}

// keyNames returns the keys to which the device subscribes.
func (d *device) keyNames() []string {
	if d.second == nil {
		return []string{d.key.name}
	}
	return []string{d.second.name, d.key.name}
}

// giveUp records a finding for an answer after which a real client would never reconnect, and
// returns the answer as an error. The device reconnects anyway, so that the run can find more
// problems.
func (d *device) giveUp(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	d.r.ledger.find(Refused, "%v would give up at %.3f s: %v", d, d.r.ledger.now().Seconds(), err)
	return err
}

// away returns how long the device stays offline. After the load has ended, it reconnects almost
// immediately.
func (d *device) away() time.Duration {
	if d.r.settling() {
		return 20 * time.Millisecond
	}
	if d.isRare {
		return upTo(d.draw, min(rareAbsence, d.r.cfg.Duration))
	}
	switch d.draw.IntN(10) {
	case 0:
		return upTo(d.draw, 3*d.r.cfg.Load.Visit)
	case 1, 2, 3:
		return upTo(d.draw, d.r.cfg.Load.Visit/3)
	}
	return upTo(d.draw, 100*time.Millisecond)
}

// rest waits for the time away. The end of the load cuts the wait short.
func (d *device) rest(ctx context.Context, away time.Duration) {
	if d.r.settling() {
		pause(ctx, away)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, away)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-d.r.over:
	}
}

// stay returns a context that ends when the visit is over. After the load has ended, visits have no
// time limit.
func (d *device) stay(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.r.settling() {
		return context.WithCancel(ctx)
	}
	longest := d.r.cfg.Load.Visit
	if d.draw.IntN(3) == 0 && !d.isRare {
		longest *= 7
	}
	ctx, cancel := context.WithCancel(ctx)
	// A visit does not end during the probes. A client that reconnects is not owed an unstored
	// probe, and the new connection would hide an old one that receives nothing.
	timer := time.AfterFunc(upTo(d.draw, longest), func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if ctx.Err() == nil && !d.r.probing.Load() {
			d.leaving = true
			cancel()
		}
	})
	return ctx, func() {
		timer.Stop()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.leaving = false
		cancel()
	}
}

// isStaying reports whether the device has subscribed and is not about to disconnect.
func (d *device) isStaying() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open && !d.leaving
}

// subscribed records that a connection to n has subscribed.
func (d *device) subscribed(n *Node) { d.connected(n, false) }

// subscribedOnce calls subscribed, unless the current connection has already subscribed.
func (d *device) subscribedOnce(n *Node) {
	if !d.isOpen() {
		d.subscribed(n)
	}
}

// isOpen reports whether the device has a connection that has subscribed.
func (d *device) isOpen() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open
}

// connected records that a connection to n has subscribed. If again is set, the client remembers
// the gap notices that it has already reported.
func (d *device) connected(n *Node, again bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.visit++
	d.node, d.open = n.Name, true
	d.note(event{what: opened, mid: d.last, again: again})
}

// left notes that the connection has ended.
func (d *device) left(why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why = why; d.open {
		d.open = false
		d.note(event{what: closed})
	}
}

// note appends an event. The caller must hold d.mu.
func (d *device) note(e event) {
	e.visit, e.at = int32(d.visit), d.r.ledger.now()
	d.events = append(d.events, e)
}

// take records a received message. If exact is set, text is the payload exactly as it was pushed.
// Otherwise it is the decoded string.
func (d *device) take(text string, exact bool, mid, prev int64) {
	number := d.recognize(text, exact, mid)
	d.mu.Lock()
	d.note(event{what: got, number: int32(number), mid: mid, prev: prev})
	d.has[number] = true
	d.last = max(d.last, mid)
	d.mu.Unlock()
	d.stall.wait()
	d.lag()
}

// recognize returns the number of the push that a message belongs to. If the payload is wrong, it
// records a finding and returns -1.
func (d *device) recognize(text string, exact bool, mid int64) int {
	bare := text
	if exact && len(text) > 1 && text[0] == '"' {
		bare = text[1 : len(text)-1]
	}
	key, number, ok := numberIn(bare)
	switch p := d.key.pushed(number); {
	case !ok:
		d.r.ledger.find(Wrong, "%v, connection %d: mid %d has a payload that nobody pushed: %.100q", d, d.visit, mid, text)
	case key != d.key.index:
		d.r.ledger.find(Wrong, "%v, connection %d: mid %d was pushed to key %d: %.100q", d, d.visit, mid, key, text)
	case p == nil || bare != p.text || exact && text != p.sent():
		d.r.ledger.find(Wrong, "%v, connection %d: mid %d has another payload than was pushed: %.100q", d, d.visit, mid, text)
	default:
		return number
	}
	return -1
}

// gone records a gap notice. from is the first message ID that is still available.
func (d *device) gone(from int64) {
	d.mu.Lock()
	d.note(event{what: gap, mid: from})
	d.mu.Unlock()
	d.stall.wait()
}

// loadedState notes that the app has loaded a state that includes all messages up to mid.
func (d *device) loadedState(mid int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.note(event{what: loaded, mid: mid})
}

// acknowledged records that the server confirmed the acknowledgement of these messages.
func (d *device) acknowledged(mids []int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, mid := range mids {
		d.note(event{what: answered, mid: mid})
	}
}

// lag occasionally pauses a device that has slack set, for up to three seconds.
func (d *device) lag() {
	if d.slack && !d.r.settling() && d.draw.IntN(300) == 0 {
		time.Sleep(upTo(d.draw, 3*time.Second))
	}
}

// after returns the message ID after which the device resumes.
func (d *device) after() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }
