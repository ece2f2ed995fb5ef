package gateway

import (
	"context"
	"time"

	"gopush/internal/message"
)

// Protocol is one way to talk to clients. It reads requests and writes answers and messages; the gateway does everything else.
//
//	bytes ─> Read ─┬─ Step.Reply ──────────────────────────────> answer
//	               ├─ Step.Join ─> token, key ─> Joined ───────> answer, then messages
//	               ├─ Step.Push ─> receipts ─> Step.Answer ────> answer
//	               ├─ Step.Work ─> a goroutine that may block ─> answer
//	               └─ Step.Wait ─> stored messages ────────────> answer
//
// One value serves all connections at once, so nothing in it changes. The methods are called by an event loop: they do not block, and keep nothing that they are
// given. What one call appends is one message, where the connection is a WebSocket.
type Protocol interface {
	// Read carries out the request that in begins with, or puts into do what is left to do, and returns its length. If it returns 0 and asks for nothing, it is
	// called again when more bytes have come.
	Read(s Session, in []byte, do *Step) (used int)
	// Joined answers Step.Join. Messages of the keys follow. If stays is false, the connection is closed.
	Joined(s Session, dst []byte, joins []Join) (answer []byte, stays bool)
	// Gap notifies the client that messages are gone. It is called for every gap, except for those
	// that the answer to a Join with Check has covered. If stays is false, the connection is closed.
	Gap(s Session, dst []byte, gap Gap) (notice []byte, stays bool)
	// Ended says that the gateway has ended the subscription to key. The other subscriptions go on, unless stays is false.
	Ended(s Session, dst []byte, key string, why Reason) (notice []byte, stays bool)
	// Due is called when the time has passed that Session.SetDue asked for.
	Due(s Session, do *Step)
	// Bye says that the connection is about to be closed, and when the client may connect again; 0: it is not known. A close frame follows on a WebSocket.
	Bye(s Session, dst []byte, why Reason, retry time.Duration) []byte
}

// Confirming is a Protocol whose clients say by themselves what they have received.
type Confirming interface {
	Protocol
	// Confirmed returns up to which ID the client has received all messages of its only subscription; 0: that is not known.
	Confirmed(s Session) int64
}

// Step is what a request needs besides its answer. Requests of a connection begin, and are answered, in their order. Pushes begin without waiting for those before
// them; requests behind a Work, Join or Wait begin when that has ended.
type Step struct {
	Reply []byte // the answer is appended to it

	Push   []message.Push
	Answer func(dst []byte, receipts []message.Receipt, last bool) []byte // nil: nobody is answered; last: nothing follows on the connection

	// Work may block. It appends the answer to dst; then, if not nil, is called by the event loop. If Read has returned 0, it gets the same request again after that.
	Work     func(ctx context.Context, dst []byte) (answer []byte, then func(Session))
	MaxReply int    // bytes of payload that the answer of Work may have; 0: few
	Busy     []byte // the answer if too many others wait

	// Short is tried before Work, with a small reservation of memory, so that many more can run at
	// once. It may read at most ShortReply bytes of payload, and must change nothing. It reports
	// whether it has appended the answer. If it has not, Work is called. Short may be nil.
	Short func(ctx context.Context, dst []byte) (answer []byte, ok bool)

	Join []Join
	Wait *Wait

	Later    bool // Read has returned 0, and gets the request again when those in progress are answered
	HandOver bool // the request and all that follow are for net/http

	Close  Reason // the connection is closed when everything is answered; 0: it stays
	Detail string // what a WebSocket's close frame says besides Close

	Scratch any // what the protocol has left here the last time, on the same event loop
}

// ShortReply is the most bytes of payload that Step.Short may read.
const ShortReply = maxShort

// Gap is where messages of a key are gone.
type Gap struct {
	Key    string
	First  int64 // ID of the next message that is still there, or of the last one if there is none
	Within bool  // between two messages that the client gets
}

// PushOnly has those methods of a Protocol that clients never need which only send requests.
type PushOnly struct{}

// Joined implements Protocol.
func (PushOnly) Joined(_ Session, dst []byte, _ []Join) ([]byte, bool) { return dst, false }

// Gap implements Protocol.
func (PushOnly) Gap(_ Session, dst []byte, _ Gap) ([]byte, bool) { return dst, false }

// Ended implements Protocol.
func (PushOnly) Ended(_ Session, dst []byte, _ string, _ Reason) ([]byte, bool) { return dst, false }
