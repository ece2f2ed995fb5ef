package bench

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// publisher sends pushes over one connection, encoded by its backend. It uses as little CPU as
// possible, because it shares the machine with the measured server.
type publisher struct {
	backend
	conn     net.Conn
	batch    int                     // pushes per request
	out      []byte                  // scratch
	buf      []byte                  // read buffer
	in       []byte                  // unparsed part of buf
	answered *hdrhistogram.Histogram // time from the start of a write to its last reply
}

// newPublisher connects a publisher to admin. It sends up to batch messages per request.
func newPublisher(admin string, b backend, batch int) (*publisher, error) {
	conn, err := net.DialTimeout("tcp", admin, patience)
	if err != nil {
		return nil, fmt.Errorf("connect a publisher: %w", err)
	}
	if _, err := conn.Write(b.hello()); err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect a publisher: %w", err)
	}
	return &publisher{backend: b, conn: conn, batch: batch, answered: newHistogram()}, nil
}

// close closes the connection. A push in progress fails.
func (p *publisher) close() { p.conn.Close() }

// push sends the messages in one write and waits for all replies, if the protocol has replies.
func (p *publisher) push(all []push) error {
	began := time.Now()
	answers, err := p.write(all)
	if err != nil {
		return err
	}
	return p.await(written{answers, began})
}

// write sends the messages in one write, with one request per batch, and returns the number of
// replies to expect.
func (p *publisher) write(all []push) (answers int, err error) {
	p.out = p.out[:0]
	for batch := range slices.Chunk(all, p.batch) {
		var n int
		p.out, n = p.pushes(p.out, batch)
		answers += n
	}
	if _, err := p.conn.Write(p.out); err != nil {
		return 0, fmt.Errorf("push: %w", err)
	}
	return answers, nil
}

// written is a write whose replies have not been read yet.
type written struct {
	answers int
	at      time.Time
}

// await reads the replies to w, which must be the oldest write with unread replies.
func (p *publisher) await(w written) error {
	for left := w.answers; left > 0; {
		n, answered, err := p.answer(p.in)
		if err != nil {
			return err
		}
		if answered {
			left--
		}
		if p.in = p.in[n:]; n == 0 {
			if err := p.read(); err != nil {
				return fmt.Errorf("answer to a push: %w", err)
			}
		}
	}
	if w.answers > 0 {
		record(p.answered, time.Since(w.at))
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

// pipeline is a publisher that does not wait for answers before it writes more.
type pipeline struct {
	*publisher
	owed    chan written // bounded, so that writing stops if the server never replies
	reading sync.WaitGroup
}

// pipelined starts a pipeline over p. The goroutine that reads replies calls failed if a reply is
// an error or cannot be read.
func (p *publisher) pipelined(failed func(error)) *pipeline {
	const underWay = 1024
	l := &pipeline{publisher: p, owed: make(chan written, underWay)}
	l.reading.Go(func() {
		var err error
		for w := range l.owed {
			if err != nil {
				continue
			}
			if err = p.await(w); err != nil {
				failed(err)
			}
		}
	})
	return l
}

// push sends the messages in one write without waiting for replies.
func (l *pipeline) push(all []push) error {
	began := time.Now()
	answers, err := l.write(all)
	if err == nil {
		l.owed <- written{answers, began}
	}
	return err
}

// end waits for all outstanding replies.
func (l *pipeline) end() {
	close(l.owed)
	l.reading.Wait()
}
