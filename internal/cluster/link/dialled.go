package link

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// dialled is one connection of a Link. It exists from the handshake until the connection breaks.
type dialled struct {
	link *Link // set at creation, never changes
	addr string
	conn net.Conn
	most atomic.Int64 // max_message_bytes of the peer

	in      input // this group of fields is owned by the reader
	posted  bool  // messages or receipts were delivered since the last Handler.Flush
	lastKey string
	looked  time.Time // when failLate last checked the calls
	left    bool      // the peer announced that it is leaving

	queue queue
	why   reason

	calls calls           // this group of fields is guarded by queue.mu
	asks  map[string]*ask // by the ID on the wire
	asked uint64          // number of requests sent, which is also the last request ID
	// the bytes of the number in each queued COUNT, so that a newer count can overwrite them
	counts map[counted][]byte
	closed error // once set, calls and requests are rejected
	going  error // if not nil, the connection is closed with this error once no push is pending
}

// reason holds the first error that was reported for the end of a connection.
type reason struct {
	mu  sync.Mutex
	err error
}

// set records err unless a reason is already set, and returns the reason.
func (r *reason) set(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
	}
	return r.err
}

// ErrStopped means that a link ended because Run is stopping.
var ErrStopped = errors.New("this node stops")

// ErrLeft means that a link ended after the peer announced that it is leaving.
var ErrLeft = errors.New("the node has left")

var errOverfull = errors.New("too much waits to be written")

func newDialled(l *Link, conn net.Conn, addr string) *dialled {
	d := &dialled{link: l, addr: addr, conn: conn, asks: map[string]*ask{}, counts: map[counted][]byte{}}
	d.in = input{conn: conn, parse: resp.ParsePush, lim: handLimits(), beat: l.links.cfg.Beat}
	d.queue.init(&l.links.chunks, d.taking)
	return d
}

// setPeer records the peer's Hello.
func (d *dialled) setPeer(h hello) {
	d.most.Store(int64(h.MaxMessageBytes))
	d.link.setHello(h.Hello)
	d.in.lim = limits(d.largest())
}

// largest returns the size of the largest payload allowed on the link.
func (d *dialled) largest() int { return int(max(d.most.Load(), d.link.links.maxBytes.Load())) }

// taking is called just before the writer takes the queued data. It records that the queued calls
// may now reach the peer, and that the queued counts can no longer be overwritten. The caller must
// hold queue.mu.
func (d *dialled) taking() {
	d.calls.taken = d.calls.next
	clear(d.counts)
}

// close closes the connection and records err as the reason.
func (d *dialled) close(err error) {
	d.why.set(err)
	d.conn.Close()
}

// closeAnswered closes the connection as soon as no push waits for its receipt. If no push is
// pending, it closes the connection immediately. Otherwise the connection is closed at the latest
// when all pending pushes have timed out.
func (d *dialled) closeAnswered(err error) {
	d.queue.mu.Lock()
	d.going = err
	d.queue.mu.Unlock()
	d.goAnswered()
}

// stay cancels closeAnswered.
func (d *dialled) stay() {
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	d.going = nil
}

// goAnswered closes the connection if closeAnswered was called and no push is pending.
func (d *dialled) goAnswered() {
	d.queue.mu.Lock()
	err, waits := d.going, d.calls.head < len(d.calls.list)
	d.queue.mu.Unlock()
	if err != nil && !waits {
		d.close(err)
	}
}

// run reads and writes until the connection breaks or ctx ends, and returns the reason.
func (d *dialled) run(ctx context.Context) error {
	ls := d.link.links
	return converse(ctx, ls, &d.queue, &d.in, &d.why, beatFrame(command, "BEAT"), d.read)
}

// converse runs the writer of q and the given read function until one of them fails or ctx ends. It
// then allows up to one second for writing the remaining data, and returns the reason why the
// connection ended.
func converse(ctx context.Context, ls *Links, q *queue, in *input, why *reason, beat []byte, read func() error) error {
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := q.write(in.conn, ls.cfg.Beat, beat); err != nil {
			why.set(err)
		}
		in.conn.Close()
	})
	stop := context.AfterFunc(ctx, func() {
		why.set(ErrStopped)
		q.end()
		time.AfterFunc(lastWords, func() { in.conn.Close() })
	})
	defer stop()
	err := why.set(read())
	q.end()
	closing := time.AfterFunc(lastWords, func() { in.conn.Close() })
	wg.Wait()
	closing.Stop()
	ls.Stats.Broken[breakOf(err)].Add(1)
	return err
}

// lastWords limits the time for writing the remaining data when a connection ends.
const lastWords = time.Second

// breakOf returns the metrics category of a link that ended with err.
func breakOf(err error) Break {
	switch {
	case errors.Is(err, errSilent):
		return Silent
	case errors.Is(err, errMalformed):
		return Malformed
	case errors.Is(err, errOverfull):
		return Overfull
	}
	return Closed
}

// read passes incoming frames to the handler until an error occurs.
func (d *dialled) read() error {
	for {
		d.in.lim = limits(d.largest())
		if err := d.parse(); err != nil {
			return err
		}
		d.goAnswered()
		err := d.in.fill()
		if n, more := d.in.missed(); more {
			d.link.links.cfg.Handler.Missed(d.link.name, n)
		}
		if err != nil {
			return err
		}
		d.failLate()
	}
}

// parse handles the buffered frames.
func (d *dialled) parse() error {
	defer d.flush()
	for {
		args, err := d.in.next()
		if err != nil || args == nil {
			return err
		}
		if err := d.told(args); err != nil {
			return err
		}
	}
}

// flush calls Handler.Flush if messages or receipts were delivered since the last call.
func (d *dialled) flush() {
	if d.posted {
		d.posted = false
		d.link.links.cfg.Handler.Flush()
	}
}

// told handles one frame from the peer.
func (d *dialled) told(args [][]byte) error {
	kind, args := args[0], args[1:]
	if string(kind) == "message" && len(args) == 7 {
		m, err := d.message(args)
		if err == nil {
			d.link.links.cfg.Handler.Message(d.link.name, m)
		}
		return err
	}
	if string(kind) == "pmessage" && len(args) == 8 {
		m, err := d.message(args[1:])
		if err == nil {
			d.link.links.cfg.Handler.PatternMessage(d.link.name, string(args[0]), m)
		}
		return err
	}
	if string(kind) == "receipts" && len(args) >= 5 {
		return d.receipts(args)
	}
	if d.flush(); !d.toldMore(string(kind), args) {
		return malformed("%s of %d words", printable(string(kind)), len(args))
	}
	return nil
}

// toldMore handles the less frequent kinds of frames, and reports whether the frame was valid.
func (d *dialled) toldMore(kind string, args [][]byte) bool {
	h, name := d.link.links.cfg.Handler, d.link.name
	switch {
	case kind == "beat":
		return true
	case kind == "left":
		d.left = true
		h.Left(name)
		return true
	case len(args) == 0:
		return false
	case kind == "answer":
		return d.answered(args)
	}
	word := string(args[0])
	switch kind {
	case "bye":
		d.why.set(fmt.Errorf("it was closed by node %s: %s", name, word))
	case "followed":
		var released int64
		if len(args) != 2 || !numbers(args[1:], &released) {
			return false
		}
		h.Followed(name, word, released)
	case "refused":
		if len(args) != 2 {
			return false
		}
		h.Refused(name, word, wordError(string(args[1])))
	case "dropped":
		h.Dropped(name, word)
	case "pfollowed":
		h.FollowedPattern(name, word, d.patternError(args[1:]))
	case "pdropped":
		h.DroppedPattern(name, word)
	case "failed":
		return len(args) == 2 && d.askFailed(word, wordError(string(args[1])))
	case "hello":
		return d.greeted(args[0])
	case "renew":
		d.asksProof(args[0])
	case "renewed":
		d.renewed(args)
	default:
		return false
	}
	return true
}

func (d *dialled) patternError(words [][]byte) error {
	if len(words) == 0 {
		return nil
	}
	return wordError(string(words[0]))
}

func (d *dialled) greeted(text []byte) bool {
	var h hello
	if json.Unmarshal(text, &h) != nil || h.Name != d.link.name {
		return false
	}
	d.setPeer(h)
	d.link.links.cfg.Handler.Greeted(d.link.name, h.Hello)
	return true
}

// message parses the arguments KEY MID PREV GID EXPIRES FORM PAYLOAD.
func (d *dialled) message(args [][]byte) (*message.Message, error) {
	var mid, prev, gid, expires, form int64
	if !numbers(args[1:6], &mid, &prev, &gid, &expires, &form) {
		return nil, malformed("a message's numbers")
	}
	if d.lastKey != string(args[0]) {
		d.lastKey = string(args[0])
	}
	d.posted = true
	d.link.links.Stats.Received.Add(1)
	m := &message.Message{
		Key: d.lastKey, Mid: mid, Prev: prev, GID: int(gid), Form: message.Form(form), Payload: append([]byte(nil), args[6]...),
	}
	if expires != 0 {
		m.Expires = time.UnixMilli(expires)
	}
	return m, nil
}
