package proof

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A streamAppend is one request of a producer, which is repeated until a node answers it.
type streamAppend struct {
	producer, epoch, seq int
	chunks               []string // unique in the stream
	closes               bool

	startedAt, ackedAt        time.Duration
	acked                     bool
	attempts                  int
	refusals, unknownOutcomes int
}

// body returns the body of the request. In a stream that is not JSON, a semicolon ends each chunk.
func (a *streamAppend) body(contentType string) string {
	if contentType == jsonStream {
		text, _ := json.Marshal(a.chunks) // Strings can always be encoded.
		return string(text)
	}
	return strings.Join(a.chunks, ";") + ";"
}

// A producer appends to a stream with producer headers, one request at a time.
type producer struct {
	*streamLoad
	stream             *streamLog
	number, epoch, seq int
	rng                *rand.Rand
	chunks             int // number of chunks that the producer has made
}

// write creates a stream, starts its readers, lets its producers append, and closes it.
func (l *streamLoad) write(ctx context.Context, s *streamLog) {
	var producers []*producer
	for i := range producersPerStream {
		producers = append(producers, &producer{streamLoad: l, stream: s, number: i, rng: l.r.newRNG("producer of "+s.name, i)})
	}
	first := producers[0]
	if !first.request(ctx, http.MethodPut, http.Header{}, "", &streamAppend{}, http.StatusCreated, http.StatusOK) {
		l.pause(ctx, first.rng, time.Second)
		return
	}
	for _, mode := range readModes() {
		reader := l.newReader(s, mode)
		s.readers = append(s.readers, reader)
		l.running.Go(func() { reader.run(ctx) })
	}
	var producing sync.WaitGroup
	for _, p := range producers {
		producing.Go(func() { p.run(ctx) })
	}
	producing.Wait()
	s.closed = first.closeStream(ctx)
}

// run makes a random number of appends. In between, the producer sometimes repeats an earlier
// request, or restarts with a new epoch.
func (p *producer) run(ctx context.Context) {
	for range 1 + p.rng.IntN(60) {
		a := p.newAppend()
		if !p.appendOnce(ctx, a) {
			return
		}
		switch p.rng.IntN(12) {
		case 0, 1:
			p.repeatEarlier(ctx)
		case 2:
			p.restart(ctx)
		}
		p.pause(ctx, p.rng, 4*p.r.cfg.Load.MaxPushInterval)
	}
}

// newAppend returns the next request of the producer.
func (p *producer) newAppend() *streamAppend {
	a := &streamAppend{producer: p.number, epoch: p.epoch, seq: p.seq}
	p.seq++
	for range 1 + p.rng.IntN(3) {
		a.chunks = append(a.chunks, payloadOf(p.r.cfg.Seed, p.stream.index*producersPerStream+p.number, p.chunks))
		p.chunks++
	}
	return a
}

// appendOnce records a request, sends it, and reports whether it was acknowledged.
func (p *producer) appendOnce(ctx context.Context, a *streamAppend) bool {
	p.stream.appends[p.number] = append(p.stream.appends[p.number], a)
	a.startedAt = p.r.ledger.now()
	a.acked = p.post(ctx, a, http.StatusOK, http.StatusNoContent)
	a.ackedAt = p.r.ledger.now()
	return a.acked
}

// repeatEarlier sends an acknowledged request again. The node must recognize it as a duplicate, or
// refuse it because of its old epoch.
func (p *producer) repeatEarlier(ctx context.Context) {
	appends := p.stream.appends[p.number]
	again, want := *appends[p.rng.IntN(len(appends))], http.StatusNoContent
	if again.epoch < p.epoch {
		want = http.StatusForbidden
	}
	p.post(ctx, &again, want)
}

// restart begins a new epoch. The former process of the producer then sends one more request, which
// the node must refuse.
func (p *producer) restart(ctx context.Context) {
	late := p.newAppend()
	p.epoch, p.seq = p.epoch+1, 0
	if p.appendOnce(ctx, p.newAppend()) {
		p.post(ctx, late, http.StatusForbidden)
	}
}

// closeStream closes the stream, with or without last chunks, and reports whether a node has
// acknowledged that. It then checks that a further append is refused.
func (p *producer) closeStream(ctx context.Context) (closed bool) {
	if p.rng.IntN(2) == 0 {
		last := p.newAppend()
		last.closes = true
		closed = p.appendOnce(ctx, last)
	} else {
		closed = p.request(ctx, http.MethodPost, http.Header{"Stream-Closed": {"true"}}, "", &streamAppend{}, http.StatusNoContent)
	}
	if closed {
		p.post(ctx, p.newAppend(), http.StatusConflict)
	}
	return closed
}

// post is like request for an append.
func (p *producer) post(ctx context.Context, a *streamAppend, want ...int) bool {
	return p.request(ctx, http.MethodPost, a.producerHeader(), a.body(p.stream.contentType), a, want...)
}

func (a *streamAppend) producerHeader() http.Header {
	header := http.Header{
		"Producer-Id":    {fmt.Sprintf("producer-%d", a.producer)},
		"Producer-Epoch": {strconv.Itoa(a.epoch)},
		"Producer-Seq":   {strconv.Itoa(a.seq)},
	}
	if a.closes {
		header.Set("Stream-Closed", "true")
	}
	return header
}

// request sends a request to random nodes until one gives a final answer, and counts the attempts
// in a. It reports whether the answer has one of the wanted statuses. Any other answer is a
// finding.
func (p *producer) request(ctx context.Context, method string, header http.Header, body string, a *streamAppend, want ...int) bool {
	for ; ctx.Err() == nil; p.pause(ctx, p.rng, 300*time.Millisecond) {
		switch resp, answer := p.attempt(ctx, method, header, body, a); {
		case resp == nil:
		case slices.Contains(want, resp.StatusCode):
			return true
		default:
			p.r.ledger.addFinding(WrongAnswer, "stream %q: %s of %v: %s, want the status %d; faults: %q",
				p.stream.name, method, a, answer, want, faultNames(p.r.ledger.activeFaults()))
			return false
		}
	}
	return false
}

// attempt sends a request to a random node, and counts it in a. It returns a final answer and its
// description, or nil after a temporary failure.
func (p *producer) attempt(ctx context.Context, method string, header http.Header, body string, a *streamAppend) (*http.Response, string) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	n, began := p.randomNode(p.rng), p.r.ledger.now()
	header = p.r.streamHeader(header, p.stream.contentType)
	resp, answer, err := exchange(ctx, p.client, method, "http://"+n.Admin+"/v1/stream/"+p.stream.name, header, body)
	a.attempts++
	if err == nil && isTemporary(resp.StatusCode) {
		err = classifyHTTPError(resp.StatusCode, answer)
	}
	if err != nil {
		p.countFailure(a, began, err)
		return nil, ""
	}
	return resp, fmt.Sprintf("%s answered %s %.200s", n.Name, resp.Status, answer)
}

// countFailure counts an attempt that began at the given time and has failed.
func (p *producer) countFailure(a *streamAppend, began time.Duration, err error) {
	switch {
	case errors.As(err, new(refusedError)):
		// Only the first sending of a recorded append counts as a push.
		a.refusals++
		if a.refusals == 1 && slices.Contains(p.stream.appends[p.number], a) {
			p.r.ledger.recordRefusal(began, err)
		}
	case !errors.As(err, new(unsentError)):
		a.unknownOutcomes++
	}
}

func (a *streamAppend) String() string {
	return fmt.Sprintf("append %d of epoch %d of producer %d (%.3f-%.3f s, %d attempts, %d of unknown outcome)",
		a.seq, a.epoch, a.producer, a.startedAt.Seconds(), a.ackedAt.Seconds(), a.attempts, a.unknownOutcomes)
}
