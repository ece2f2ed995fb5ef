package gateway

import (
	"context"
	"time"

	"gopush/internal/message"
)

// Protocol is a wire protocol for clients. It parses requests and encodes answers and notices. The
// gateway does everything else.
//
//	bytes ─> Read ─┬─ Step.Reply ──────────────────────────────> answer
//	               ├─ Step.Join ─> token, key ─> Joined ───────> answer, then messages
//	               ├─ Step.Push ─> results ─> Step.Answer ─────> answer
//	               ├─ Step.Job ─> a goroutine that may block ──> answer
//	               └─ Step.Wait ─> stored messages ────────────> answer
//
// One value serves all connections concurrently, so it must be immutable. Event loops call the
// methods, which therefore must not block and must not retain their arguments. On a WebSocket, the
// bytes that one call appends are sent as one message.
type Protocol interface {
	// Read handles the request at the start of the input "in" and returns the request's length. It
	// describes any remaining work in the Step. If Read returns 0 and asks for nothing in the Step,
	// it is called again when more input has arrived.
	Read(s Session, in []byte, do *Step) (used int)
	// Joined appends the answer to Step.Join to dst. The messages of the keys follow that answer.
	// If the result "stays" is false, the connection is closed.
	Joined(s Session, dst []byte, joins []Join) (answer []byte, stays bool)
	// Gap appends to dst a notice that messages have expired or been deleted. It is called for
	// every gap, except for gaps already reported in the answer to a subscription with Join.Check.
	// If the result "stays" is false, the connection is closed.
	Gap(s Session, dst []byte, gap Gap) (notice []byte, stays bool)
	// Ended appends to dst a notice that the gateway has ended the client's subscription to key. If
	// the result "stays" is true, the other subscriptions continue. Otherwise the connection is
	// closed.
	Ended(s Session, dst []byte, key string, why Reason) (notice []byte, stays bool)
	// Due is called when the time set with Session.SetDue has elapsed.
	Due(s Session, do *Step)
	// Bye appends the disconnect notice to dst. The argument "retry" is the time after which the
	// client may reconnect, or 0 if unknown. On a WebSocket, a close frame follows the notice.
	Bye(s Session, dst []byte, why Reason, retry time.Duration) []byte
}

// Confirming is a Protocol whose clients acknowledge the messages that they have received.
type Confirming interface {
	Protocol
	// Confirmed returns the ID up to which the client has received all messages of its only
	// subscription, or 0 if that is not known.
	Confirmed(s Session) int64
}

// Releasing is a Protocol that keeps data about a connection outside of Session.State.
type Releasing interface {
	Protocol
	// Release is called once when the connection is gone, however it has ended. It may only read
	// Session.State.
	Release(s Session)
}

// Step holds the immediate answer to a request and describes the work that the gateway must do for
// the request. The requests of a connection start, and are answered, in order. A push starts
// without waiting for earlier pushes. If a request sets Job, Join or Wait, the next request starts
// only when that operation has finished.
type Step struct {
	Reply []byte // the protocol appends its immediate answer here

	// The operation, if the request needs one.
	Join []Join         // subscribe to keys
	Push []message.Push // push messages, and then call Answer
	Job  Job            // run a function that may block
	Wait *Wait          // wait for stored messages

	// Answer appends the answer for the pushes in the field Push. If Answer is nil, no answer is
	// sent. The argument "last" is true if the connection is closed after this answer.
	Answer func(dst []byte, results []message.Result, last bool) []byte

	// Later postpones the request. If it is set and Read returns 0, the gateway passes the request
	// to Read again once the requests in progress are answered.
	Later bool

	// The end of the connection.
	HandOver    bool   // hand this request and the rest of the connection over to net/http
	Close       Reason // if not 0, the connection is closed once all requests are answered
	CloseDetail string // text that a WebSocket close frame adds to the reason

	Scratch any // scratch space of the protocol, kept between calls on the same event loop
}

// Job is the part of a request that may block, and therefore runs outside the event loop. It has
// either Work or Ask. The other fields are optional.
type Job struct {
	// Work runs on a goroutine and may block. It appends the answer to dst. If it also returns a
	// function, the event loop calls that function afterwards. If Read returned 0 for this request,
	// Read gets the same request again after Work has finished.
	Work func(ctx context.Context, dst []byte) (answer []byte, then func(Session))

	// Ask is like Work, but for work that waits for the application's backend. It takes no worker
	// from the store's reads, and its context has no timeout. MaxReply and Short do not apply.
	Ask func(ctx context.Context, dst []byte) (answer []byte, then func(Session))

	// Short is tried before Work. It needs only a small reservation of memory, so many more calls
	// can run at once. It may read at most ShortReply bytes of payload, and must have no side
	// effects. It reports whether it has appended the answer. If it has not, Work is called.
	Short func(ctx context.Context, dst []byte) (answer []byte, ok bool)

	MaxReply int    // maximum payload bytes in the answer of Work; 0 for a short answer
	Busy     []byte // the answer if too many jobs are queued to run Work

	// MaxWait is for clients that give up after a timeout. If it is not 0, Work waits in the queue
	// of Key, and the client gets the answer Busy unless Work can begin within that time. If
	// MaxReply is set too, Work must only read, because it does not run for a client that has left.
	MaxWait time.Duration
	Key     string // empty for work on several keys

	// Background lets the next requests start while Work waits or runs, and lets their immediate
	// answers overtake its answer, which must be short. The Work of a connection still runs in
	// order. A protocol that sets Background must set it for all Work, and must not use Ask or
	// Step.Push.
	Background bool
}

// ShortReply is the most bytes of payload that Job.Short may read.
const ShortReply = maxShortBacklog

// Gap describes a place in a key's history where messages have expired or been deleted.
type Gap struct {
	Key   string
	First int64 // ID of the next message that still exists, or of the last message if none does
}

// PushOnly implements the subscription methods of Protocol as stubs. Protocols whose clients never
// subscribe can embed it.
type PushOnly struct{}

// onlyPushes marks the protocols that embed PushOnly.
func (PushOnly) onlyPushes() {}

// Joined implements Protocol.
func (PushOnly) Joined(_ Session, dst []byte, _ []Join) ([]byte, bool) { return dst, false }

// Gap implements Protocol.
func (PushOnly) Gap(_ Session, dst []byte, _ Gap) ([]byte, bool) { return dst, false }

// Ended implements Protocol.
func (PushOnly) Ended(_ Session, dst []byte, _ string, _ Reason) ([]byte, bool) { return dst, false }
