package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"gopush/internal/base/sleep"
)

const (
	defaultAppendInterval = 20 * time.Millisecond
	// appendBytes limits the size of an append, unless a single JSON value is larger. When so much
	// data is buffered, Write waits until it is stored.
	appendBytes = 32 << 10
	// watchInterval is how often a silent writer asks whether its stream has ended.
	watchInterval = time.Second
	// stopTimeout limits the time for stopping a stream after its writer has failed.
	stopTimeout = 5 * time.Second
)

// StreamWriter is an io.WriteCloser that appends to a stream. It joins small writes, and stores each
// byte once and in order, even if a response is lost or a node dies. If an append fails permanently,
// the writer stops the stream. Several goroutines may use a writer at the same time.
type StreamWriter struct {
	p                          *Publisher
	key, contentType, producer string
	isJSON, isText             bool

	ctx        context.Context
	cancel     context.CancelCauseFunc
	background sync.WaitGroup
	wake       chan struct{} // capacity 1; signals new data in buffer
	turn       chan struct{} // capacity 1; is full while a goroutine sends appends
	seq        atomic.Int64  // the number of the next append
	isOver     atomic.Bool   // the server has reported the end of the stream

	ending sync.Once
	result error // the result of Close or Stop, whichever came first

	mu       sync.Mutex
	buffer   []byte // data that has not been sent; in a JSON stream, one value on each line
	isEnding bool   // Close or Stop was called
}

func newStreamWriter(ctx context.Context, p *Publisher, key string, cfg StreamConfig) *StreamWriter {
	mediaType, _, _ := strings.Cut(strings.ToLower(cfg.ContentType), ";")
	w := &StreamWriter{
		p: p, key: key, contentType: cfg.ContentType, producer: rand.Text(),
		isJSON: strings.TrimSpace(mediaType) == jsonType, isText: strings.HasPrefix(mediaType, "text/"),
		wake: make(chan struct{}, 1), turn: make(chan struct{}, 1),
	}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.background.Go(func() { w.run(cmp.Or(cfg.AppendInterval, defaultAppendInterval)) })
	w.background.Go(w.watch)
	return w
}

// Context returns a context that is cancelled when the stream takes no more data. Pass it to the
// work that produces the data. If a reader has stopped the stream, context.Cause matches
// ErrStreamStopped. With an API key that may only push, the writer notices this at its next append.
func (w *StreamWriter) Context() context.Context { return w.ctx }

// Write buffers data. It blocks only while much data is buffered. After the stream has ended, it
// returns the cause, such as ErrStreamStopped.
//
// In a JSON stream, data must be one whole value, as a json.Encoder writes it. In a stream of text,
// data may end within a character, which readers still get in one piece.
func (w *StreamWriter) Write(data []byte) (int, error) {
	buffered, err := w.add(data)
	if err == nil && buffered >= appendBytes {
		err = w.Flush()
	}
	if err != nil {
		return 0, err
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return len(data), nil
}

// add appends data to the buffer, and returns the buffer's new length.
func (w *StreamWriter) add(data []byte) (int, error) {
	if w.isJSON {
		var line bytes.Buffer
		if err := json.Compact(&line, data); err != nil {
			return 0, fmt.Errorf("each write to a JSON stream must be one value: %w", err)
		}
		data = append(line.Bytes(), '\n')
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := context.Cause(w.ctx); err != nil || w.isEnding {
		return 0, cmp.Or(err, ErrStreamClosed)
	}
	w.buffer = append(w.buffer, data...)
	return len(w.buffer), nil
}

// Flush waits until the buffered data is stored, except for an incomplete last character.
func (w *StreamWriter) Flush() error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	for data := w.take(); len(data) > 0 && w.ctx.Err() == nil; {
		var body []byte
		body, data = w.cut(data)
		if err := w.send(body); err != nil {
			w.finish(err)
		}
	}
	return context.Cause(w.ctx)
}

// take removes the data that can be sent from the buffer, and returns it.
func (w *StreamWriter) take() (data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(w.buffer)
	if w.isText && !w.isEnding {
		n = wholeCharacters(w.buffer)
	}
	data, w.buffer = w.buffer[:n], bytes.Clone(w.buffer[n:])
	return data
}

// cut splits data into the body of one append and the remaining data.
func (w *StreamWriter) cut(data []byte) (body, rest []byte) {
	n := min(len(data), appendBytes-1) // The brackets of a JSON array add one byte.
	if w.isJSON {
		n = max(bytes.LastIndexByte(data[:n], '\n'), bytes.IndexByte(data, '\n'))
		return fmt.Appendf(nil, "[%s]", bytes.ReplaceAll(data[:n], []byte("\n"), []byte(","))), data[n+1:]
	}
	if n < len(data) {
		n = wholeCharacters(data[:n])
	}
	return data[:n], data[n:]
}

// wholeCharacters returns the length of text without an incomplete last character.
func wholeCharacters(text []byte) int {
	for i := max(0, len(text)-utf8.UTFMax+1); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			return i
		}
	}
	return len(text)
}

// send sends one append, or closes the stream if body is nil. The producer's headers make the
// request safe to repeat.
func (w *StreamWriter) send(body []byte) error {
	op := streamOperation("append to", http.MethodPost, w.key, "Content-Type", w.contentType,
		"Producer-Id", w.producer, "Producer-Epoch", "0", "Producer-Seq", strconv.FormatInt(w.seq.Add(1)-1, 10))
	if body == nil {
		op.header.Set("Stream-Closed", "true")
	}
	resp, err := w.p.do[response](w.ctx, op.withBody(body))
	return cmp.Or(err, resp.earlyEnd())
}

// Close stores the buffered data, and closes the stream as complete. If a reader has stopped the
// stream before that, the error matches ErrStreamStopped.
func (w *StreamWriter) Close() error {
	return w.end("closed", func() error { return w.send(nil) })
}

// Stop stores the buffered data and stops the stream, so that readers do not take the data for
// complete. Only the first call of Close or Stop has an effect, and later calls return its result.
// So a function can defer Stop, and call Close when it has succeeded.
func (w *StreamWriter) Stop() error {
	return w.end("stopped", func() error { return w.p.StopStream(w.ctx, w.key) })
}

func (w *StreamWriter) end(reason string, sendEnd func() error) error {
	w.ending.Do(func() {
		w.mu.Lock()
		w.isEnding = true
		w.mu.Unlock()
		w.result = w.Flush()
		if w.result == nil {
			w.result = sendEnd()
			w.finish(cmp.Or(w.result, closedError(reason)))
		}
		w.background.Wait()
	})
	return w.result
}

// finish ends the writer with the outcome of a request, unless the writer has ended before.
func (w *StreamWriter) finish(cause error) {
	// After the code content_type, the key belongs to another stream, which must not be stopped.
	refusal, ok := errors.AsType[*Error](cause)
	if w.ctx.Err() == nil && (isStreamOver(cause) || ok && refusal.Code == "content_type") {
		w.isOver.Store(true)
	}
	w.cancel(cause)
}

// run sends buffered data until the writer ends. It then stops the stream if that is still open.
func (w *StreamWriter) run(interval time.Duration) {
	for w.ctx.Err() == nil {
		select {
		case <-w.wake:
			if sleep.For(w.ctx, interval) == nil {
				_ = w.Flush() // A failure becomes the cause of w.ctx.
			}
		case <-w.ctx.Done():
		}
	}
	if !w.isOver.Load() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), stopTimeout)
		defer cancel()
		_ = w.p.StopStream(ctx, w.key) // If this fails too, the writer timeout ends the stream.
	}
}

// watch notices the end of the stream while there are no appends that would report it.
func (w *StreamWriter) watch() {
	var lastSeq int64
	for range sleep.Ticks(w.ctx, watchInterval) {
		if seq := w.seq.Load(); seq != lastSeq {
			lastSeq = seq
			continue
		}
		resp, err := w.p.do[response](w.ctx, streamOperation("describe", http.MethodHead, w.key))
		var end error
		switch refusal, isRefused := errors.AsType[*Error](err); {
		case resp.isClosed():
			end = cmp.Or(resp.earlyEnd(), closedError("closed"))
		case !isRefused:
		case refusal.Status == http.StatusNotFound, refusal.Status == http.StatusGone:
			end = ErrStreamNotFound
		case refusal.Status == http.StatusUnauthorized, refusal.Status == http.StatusForbidden:
			return // The API key may only push.
		}
		w.mu.Lock()
		if end != nil && !w.isEnding { // The writer's own Close is no failure.
			w.finish(end)
		}
		w.mu.Unlock()
	}
}
