package measure

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
)

// dialHTTP opens a connection for calls of post.
func dialHTTP(addr string) (*publisher, error) { return newPublisher(addr, &httpPublisher{}, 1) }

// post sends a request and returns the body of the response, which is valid until the next request.
// A status other than 2xx is an error.
func (p *publisher) post(target string, body []byte) (response []byte, err error) {
	p.out = appendPost(p.out[:0], "127.0.0.1", target, body)
	err = p.call(p.out, func(buf []byte) (n int, err error) {
		n, _, err = p.parseReply(buf)
		_, response, _ = bytes.Cut(buf[:n], []byte("\r\n\r\n"))
		return n, err
	})
	return response, err
}

// requestsInFlight is the number of connections that requestEach uses.
const requestsInFlight = 64

// requestEach calls request concurrently for each number from first to end-1, with a connection to
// addr that nobody else is using. It returns the first error.
func requestEach(ctx context.Context, addr string, first, end int, request func(conn *publisher, i int) error) error {
	var taken atomic.Int64
	next := func() int { return first + int(taken.Add(1)) - 1 }
	return runTogether(ctx, min(requestsInFlight, end-first), func(ctx context.Context, _ int) error {
		conn, err := dialHTTP(addr)
		if err != nil {
			return err
		}
		defer conn.close()
		for i := next(); i < end && err == nil && ctx.Err() == nil; i = next() {
			err = request(conn, i)
		}
		return err
	})
}

// runTogether calls work for each index from 0 to n-1 concurrently. The first error ends the
// context of the other calls, and is returned when all have ended.
func runTogether(ctx context.Context, n int, work func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			// A context for each call keeps the calls from contending for a lock.
			own, done := context.WithCancel(ctx)
			defer done()
			if err := work(own, i); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// postPush sends a push and returns the ID of its message.
func (p *publisher) postPush(target string, payload []byte) (id string, err error) {
	response, err := p.post(target, payload)
	if err != nil {
		return "", err
	}
	var pushed struct{ ID string }
	err = json.Unmarshal(response, &pushed)
	return pushed.ID, err
}
