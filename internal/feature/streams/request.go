package streams

import (
	"errors"
	"math"
	"time"

	"gopush/internal/message"
)

// operation is what a request asks for. Nodes send these numbers to each other.
type operation uint8

const (
	opCreate operation = iota + 1
	opAppend
	opStop
	opDelete
	opCheck      // close the stream if it is abandoned, and delete it if it has expired
	opAddFork    // add request.fork to the forks of the stream request.origin.ID
	opRemoveFork // remove request.fork, and the stream itself if it was kept only for that fork
)

// request is what a node asks of the owner of a key. Each operation uses only some fields.
type request struct {
	op       operation
	payload  []byte
	settings Settings
	close    bool
	seq      string
	producer Producer
	lifetime time.Duration
	origin   Origin
	depth    int
	fork     forkRef
}

func (q *request) code(c *codec) {
	c.number(&q.op)
	q.settings.code(c)
	c.flags(&q.close)
	c.text(&q.seq)
	q.producer.code(c)
	c.duration(&q.lifetime)
	q.origin.code(c)
	c.number(&q.depth)
	q.fork.code(c)
}

// repeatable is the idempotency key of a request that has no further effect if it is repeated. The
// key is not stored. It only allows a node to repeat the push when the owner has failed.
const repeatable = "stream"

// push returns the push that carries q to the owner of key.
func (q *request) push(key string) message.Push {
	c := codec{out: make([]byte, 0, 96)}
	q.code(&c)
	p := newPush(key, q.payload, &message.Meta{Stream: message.StreamMark{Kind: message.StreamRequest, State: string(c.out)}})
	if q.op != opDelete && (len(q.payload) == 0 || q.op == opCreate || q.producer.ID != "") {
		p.IdemKey = []byte(repeatable)
	}
	return p
}

func newPush(key string, payload []byte, meta *message.Meta) message.Push {
	return message.Push{Key: key, Payload: payload, Meta: meta, Expire: math.MaxInt64, WakeAfter: message.NoWake}
}

func decodeRequest(p *message.Push) (q request, err error) {
	c := codec{isReading: true, in: p.Meta.Stream.State}
	q.code(&c)
	q.payload = p.Payload
	return q, c.err()
}

// answer is what the owner replies to a request.
type answer struct {
	Result
	refusal   int    // 1 plus the index of the error in refusals, or 0
	text      string // the text of that error
	isRemoved bool   // the request has removed the stream's data
	nonce     int64  // record.nonce
}

func (a *answer) code(c *codec) {
	c.number(&a.refusal)
	c.text(&a.text)
	c.flags(&a.IsRepeated, &a.isRemoved)
	a.State.code(c)
	c.number(&a.Tail)
	a.Producer.code(c)
	c.number(&a.nonce)
}

// refusals returns the errors that an answer can have. New ones must be added at the end.
func refusals() [15]error {
	return [...]error{
		ErrInvalid, ErrNotFound, ErrDeleted, ErrOrdinaryKey, ErrExists, ErrContentType, ErrClosed, ErrSeq,
		ErrStaleEpoch, ErrEpochStart, ErrProducerGap, ErrFull, ErrProducers, ErrForks, ErrOffset,
	}
}

func (a *answer) encode() string {
	c := codec{out: make([]byte, 0, 128)}
	a.code(&c)
	return string(c.out)
}

// result returns the result of a request that has stored nothing, and has ended with err.
func (a *answer) result(err error) message.Result {
	for i, refusal := range refusals() {
		if errors.Is(err, refusal) {
			a.refusal, a.text, err = i+1, err.Error(), nil
		}
	}
	if err != nil {
		return message.Result{Err: err}
	}
	return message.Result{Answer: a.encode()}
}

func answerOf(r *message.Result) (a answer, err error) {
	if r.Err != nil {
		return a, r.Err
	}
	c := codec{isReading: true, in: r.Answer}
	a.code(&c)
	if c.failed || a.refusal < 0 || a.refusal > len(refusals()) {
		return answer{}, errMalformed
	}
	if a.refusal > 0 {
		return a, &refusedError{refusals()[a.refusal-1], a.text}
	}
	return a, nil
}

// refusedError is a refusal with the text that the owner has given it.
type refusedError struct {
	refusal error
	text    string
}

func (e *refusedError) Error() string { return e.text }
func (e *refusedError) Unwrap() error { return e.refusal }
