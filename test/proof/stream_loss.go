package proof

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// In a run that loses stored data, each stream has one writer, because gopush promises to notice
// every hole only then. The writer is either a producer, which sends lost appends again, or a plain
// writer, which never repeats an append whose outcome is unknown.

// soleWriter is the only writer of a stream.
type soleWriter struct {
	*producer
	isPlain bool // the writer sends no producer headers
}

// writeAlone is like write, for a run that loses stored data. The stream's final reader starts when
// the writer has finished, so it finds the holes that the other readers had already passed.
func (l *streamLoad) writeAlone(ctx context.Context, s *streamLog) {
	s.startedAt = l.r.ledger.now()
	w := soleWriter{
		producer: &producer{streamLoad: l, stream: s, rng: l.r.newRNG("writer", s.index)},
		isPlain:  s.index%2 == 0,
	}
	if w.send(ctx, http.MethodPut, &streamAppend{}) == nil {
		return
	}
	var reading sync.WaitGroup
	startReader := func(mode readMode) {
		reader := l.newReader(s, mode)
		s.readers = append(s.readers, reader)
		reading.Go(func() { reader.run(ctx) })
	}
	for _, mode := range readModes() {
		startReader(mode)
	}
	for left := 1 + w.rng.IntN(60); left >= 0; left-- {
		a := w.newAppend()
		a.closes, a.startedAt = left == 0, l.r.ledger.now()
		s.appends[0] = append(s.appends[0], a)
		if !w.appendFrom(ctx, a.seq) {
			break
		}
		l.pause(ctx, w.rng, 4*l.r.cfg.Load.MaxPushInterval)
	}
	startReader(catchUp)
	waiting, stopWaiting := context.WithCancel(ctx)
	l.running.Go(func() {
		defer stopWaiting()
		reading.Wait()
	})
	// If the close of a producer is lost, the readers wait for the producer to repeat it.
	for !w.isPlain && s.refusal == nil && sleep.For(waiting, time.Second) == nil {
		w.appendFrom(waiting, w.seq-1)
	}
}

// appendFrom sends the appends from the number seq on, and reports whether the writer may continue.
func (w soleWriter) appendFrom(ctx context.Context, seq int) bool {
	for appends := w.stream.appends[0]; seq < len(appends); {
		a := appends[seq]
		switch resp := w.send(ctx, http.MethodPost, a); {
		case resp == nil && (w.stream.refusal != nil || ctx.Err() != nil):
			return false
		case resp == nil:
			seq++
		case resp.StatusCode == http.StatusConflict:
			seq, _ = strconv.Atoi(resp.Header.Get(expectedSeq)) // After an error, it repeats all appends.
			w.stream.repairedAt = append(w.stream.repairedAt, w.r.ledger.now())
		default:
			a.acked, a.ackedAt = true, w.r.ledger.now()
			seq++
		}
	}
	return true
}

const expectedSeq = "Producer-Expected-Seq"

// send repeats a request until it succeeds or a node asks for earlier appends, and returns that
// response. It returns nil if the request must not be repeated, and records a final refusal.
func (w soleWriter) send(ctx context.Context, method string, a *streamAppend) *http.Response {
	header, body := http.Header{}, ""
	switch {
	case method == http.MethodPut:
	case !w.isPlain:
		header, body = a.producerHeader(), a.body(w.stream.contentType)
	case a.closes: // Without a body, the close can be repeated.
		header, a.chunks = http.Header{"Stream-Closed": {"true"}}, nil
	default:
		body = a.body(w.stream.contentType)
	}
	for ; ctx.Err() == nil; w.pause(ctx, w.rng, 300*time.Millisecond) {
		resp, answer := w.attempt(ctx, method, header, body, a)
		switch {
		case resp != nil && (resp.StatusCode < http.StatusMultipleChoices || resp.Header.Get(expectedSeq) != ""):
			return resp
		case resp != nil:
			w.stream.refusal = &streamRefusal{resp.StatusCode, w.r.ledger.now(), fmt.Errorf("%s of %v: %s", method, a, answer)}
			return nil
		case w.isPlain && body != "" && a.unknownOutcomes > 0:
			return nil
		}
	}
	return nil
}

// A streamRefusal is the answer after which the only writer of a stream has given up.
type streamRefusal struct {
	status int
	at     time.Duration
	err    error
}
