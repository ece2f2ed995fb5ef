package measure

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// publisher sends pushes over one connection, encoded by its publisherCodec. It uses as little CPU
// as possible, because it shares the machine with the measured server.
type publisher struct {
	publisherCodec
	conn       net.Conn
	batch      int                     // pushes per request
	out        []byte                  // reused buffer for requests
	buf        []byte                  // read buffer
	in         []byte                  // unparsed part of buf
	replyTimes *hdrhistogram.Histogram // time from the start of a write to its last reply
}

// newPublisher connects a publisher to the address admin. The parameter "batch" is the maximum
// number of messages per request.
func newPublisher(admin string, b publisherCodec, batch int) (*publisher, error) {
	conn, err := net.DialTimeout("tcp", admin, replyTimeout)
	if err != nil {
		return nil, fmt.Errorf("connect a publisher: %w", err)
	}
	if _, err := conn.Write(b.hello()); err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect a publisher: %w", err)
	}
	return &publisher{publisherCodec: b, conn: conn, batch: batch, replyTimes: newHistogram()}, nil
}

// close closes the connection. A push in progress fails.
func (p *publisher) close() { p.conn.Close() }

// push sends the messages in one write and waits for all replies, if the protocol has replies.
func (p *publisher) push(all []push) error {
	start := time.Now()
	replies, err := p.write(all)
	if err != nil {
		return err
	}
	return p.awaitReplies(pendingWrite{replies, start})
}

// write sends the messages in one write, with one request per batch, and returns the number of
// replies to expect.
func (p *publisher) write(all []push) (replies int, err error) {
	p.out = p.out[:0]
	for batch := range slices.Chunk(all, p.batch) {
		var n int
		p.out, n = p.appendPushes(p.out, batch)
		replies += n
	}
	if _, err := p.conn.Write(p.out); err != nil {
		return 0, fmt.Errorf("push: %w", err)
	}
	return replies, nil
}

// pendingWrite is a write whose replies have not been read yet.
type pendingWrite struct {
	replies int
	at      time.Time
}

// awaitReplies reads the replies to w, which must be the oldest write with unread replies.
func (p *publisher) awaitReplies(w pendingWrite) error {
	for left := w.replies; left > 0; {
		n, isReply, err := p.parseReply(p.in)
		if err != nil {
			return err
		}
		if isReply {
			left--
		}
		p.in = p.in[n:]
		if n == 0 {
			if err := p.read(); err != nil {
				return fmt.Errorf("answer to a push: %w", err)
			}
		}
	}
	if w.replies > 0 {
		recordDuration(p.replyTimes, time.Since(w.at))
	}
	return nil
}

// read appends more data from the connection to p.in.
func (p *publisher) read() error {
	kept := copy(p.buf, p.in)
	if kept == len(p.buf) {
		p.buf = append(p.buf, make([]byte, max(4096, kept))...)
	}
	n, err := p.conn.Read(p.buf[kept:])
	p.in = p.buf[:kept+n]
	return err
}

// call sends a request and calls parse until it has parsed the reply. parse must return 0 while the
// reply is incomplete.
func (p *publisher) call(request []byte, parse func(buf []byte) (n int, err error)) error {
	// A slow reply should be measured, not treated as an error. The deadline therefore equals the
	// store timeout of the node in "bench grow".
	if err := p.conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := p.conn.Write(request); err != nil {
		return err
	}
	for {
		n, err := parse(p.in)
		if err != nil {
			return err
		}
		p.in = p.in[n:]
		if n > 0 {
			return nil
		}
		if err := p.read(); err != nil {
			return err
		}
	}
}

// pipeline is a publisher that does not wait for answers before it writes more.
type pipeline struct {
	*publisher
	pending chan pendingWrite // bounded, so that writing stops if the server never replies
	reading sync.WaitGroup
}

// startPipeline starts a pipeline over p. If a reply is an error or cannot be read, the goroutine
// that reads replies passes the error to the callback.
func (p *publisher) startPipeline(failed func(error)) *pipeline {
	const maxPending = 1024
	l := &pipeline{publisher: p, pending: make(chan pendingWrite, maxPending)}
	l.reading.Go(func() {
		var err error
		for w := range l.pending {
			if err != nil {
				continue
			}
			if err = p.awaitReplies(w); err != nil {
				failed(err)
			}
		}
	})
	return l
}

// push sends the messages in one write without waiting for replies.
func (l *pipeline) push(all []push) error {
	start := time.Now()
	replies, err := l.write(all)
	if err == nil {
		l.pending <- pendingWrite{replies, start}
	}
	return err
}

// finish waits for all outstanding replies.
func (l *pipeline) finish() {
	close(l.pending)
	l.reading.Wait()
}
