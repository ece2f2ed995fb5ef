package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"time"
)

// StreamConfig describes a stream. Its zero value is a stream of text with the server's defaults.
type StreamConfig struct {
	// ContentType is the type of the data. The default is "text/plain; charset=utf-8". A stream of
	// the type "application/json" is a sequence of JSON values.
	ContentType string
	// WriterTimeout is the time without an append after which the server closes the stream as
	// abandoned. A negative value means never.
	WriterTimeout time.Duration
	// TTL is the time after its last use at which the stream is deleted.
	TTL time.Duration
	// AppendInterval is how long the writer collects data for one request. Zero means 20 ms.
	AppendInterval time.Duration
}

// CreateStream creates a stream, or continues an open one with the same settings, and returns its
// writer. The caller must call the writer's method Close or Stop.
//
// If ctx ends, the writer stops the stream. In an HTTP handler, use context.WithoutCancel, so that
// the stream continues when the user reloads the page.
func (p *Publisher) CreateStream(ctx context.Context, key string, cfg StreamConfig) (*StreamWriter, error) {
	cfg.ContentType = cmp.Or(cfg.ContentType, "text/plain; charset=utf-8")
	op := streamOperation("create", http.MethodPut, key, "Content-Type", cfg.ContentType,
		"Stream-Writer-Timeout", formatSeconds(cfg.WriterTimeout), "Stream-Ttl", formatSeconds(cfg.TTL))
	if _, err := p.do[response](ctx, op); err != nil {
		return nil, err
	}
	return newStreamWriter(ctx, p, key, cfg), nil
}

// AppendToStream appends the JSON encoding of value to a JSON stream, without a writer. Any number
// of backends may do so. An attempt with an unknown outcome is not repeated, because the value could
// then be stored twice.
func (p *Publisher) AppendToStream(ctx context.Context, key string, value any) error {
	op := streamOperation("append to", http.MethodPost, key).withBody([]any{value})
	op.atMostOnce = true
	_, err := p.do[response](ctx, op)
	return err
}

// StopStream stops a stream, unless it is closed. Its readers and its writer are notified.
func (p *Publisher) StopStream(ctx context.Context, key string) error {
	_, err := p.do[response](ctx, streamOperation("stop", http.MethodPost, key, "Stream-Stop", "true"))
	return err
}

// DeleteStream deletes a stream. It also succeeds if the stream does not exist.
func (p *Publisher) DeleteStream(ctx context.Context, key string) error {
	if _, err := p.do[response](ctx, streamOperation("delete", http.MethodDelete, key)); !errors.Is(err, ErrStreamNotFound) {
		return err
	}
	return nil
}

// ReadStream reads a stream from its start, and waits for more data until the stream is closed. It
// yields pieces of the data. In a JSON stream, each piece is an array of values. If the stream was
// stopped or abandoned, the last element is an error that matches ErrStreamClosed.
//
// Only admin listeners serve this call. It does not work with "https://DOMAIN/backend".
func (p *Publisher) ReadStream(ctx context.Context, key string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		op := streamOperation("read", http.MethodGet, key)
		op.waits = true
		for offset := "-1"; ; {
			resp, err := p.do[response](ctx, op.withQuery(url.Values{"offset": {offset}, "live": {"long-poll"}}))
			offset = resp.header.Get("Stream-Next-Offset")
			if err == nil && offset == "" {
				err = op.wrap(errProtocol)
			}
			if err == nil && len(resp.body) > 0 && !yield(resp.body, nil) {
				return
			}
			if err = cmp.Or(err, resp.earlyEnd()); err != nil {
				yield(nil, err)
			}
			if err != nil || resp.isClosed() {
				return
			}
		}
	}
}

// streamOperation returns a request for a stream. The names and the values of its headers
// alternate, and empty values are left out.
func streamOperation(verb, method, key string, header ...string) operation {
	op := newOperation(verb+" the stream", method+" /v1/stream/{key}", key)
	op.header = http.Header(optional(header...))
	return op
}

// isClosed reports whether the response is about a closed stream.
func (r response) isClosed() bool { return r.header.Get("Stream-Closed") != "" }

// earlyEnd returns an *Error if the response is about a stream that was stopped or abandoned.
func (r response) earlyEnd() error {
	if reason := r.header.Get("Stream-Closed-Reason"); reason != "" {
		return closedError(reason)
	}
	return nil
}

// closedError returns the error for a stream that was "closed", "stopped" or "abandoned".
func closedError(reason string) error {
	return &Error{Status: http.StatusConflict, Code: "stream_" + reason, Message: "the stream was " + reason}
}
