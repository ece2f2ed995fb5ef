package web

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// A LoopRoute is a fast path for a Route whose POST requests are single pushes. The gateway's event
// loops serve its simple requests without net/http. The caller needs the right auth.Push for the
// key in the path.
type LoopRoute struct {
	Path string // the path of the Route, which must end with {key}

	// Parse converts a request to a push, and returns the function that answers it. If that
	// function is nil, the Route gets the request. Parse must not retain r or block.
	Parse func(key string, r *http1.Request) (message.Push, LoopAnswer)
}

// A LoopAnswer appends the headers of a response without a body to dst, each with its line ending.
// If it returns an error, the client gets an error response instead.
type LoopAnswer func(dst []byte, result message.Result) (headers []byte, status int, err error)

// loopPusher is the type of the result of AdminHandler.Pushes.
type loopPusher = func(r *http1.Request) ([]message.Push, func(dst []byte, results []message.Result, last bool) []byte)

// PushesWith returns a function that is like Pushes, but whose handlers also serve rt.
func (h *AdminHandler) PushesWith(rt LoopRoute) func(from trust.Caller, peer string) loopPusher {
	route := &loopRoute{rt, h, []byte(strings.TrimSuffix(rt.Path, "{key}")), h.cfg.Metrics.loopMetricsFor(rt.Path)}
	return func(from trust.Caller, peer string) loopPusher {
		other := h.Pushes(from, peer)
		return func(r *http1.Request) ([]message.Push, func([]byte, []message.Result, bool) []byte) {
			if !bytes.HasPrefix(r.Path, route.prefix) {
				return other(r)
			}
			return route.handle(h.identifyCallerInLoop(from, peer, r), r)
		}
	}
}

// loopRoute is a LoopRoute of one listener.
type loopRoute struct {
	LoopRoute
	admin   *AdminHandler
	prefix  []byte // the part of the path before the key
	metrics loopMetrics
}

func (rt *loopRoute) handle(c caller, r *http1.Request) ([]message.Push, func([]byte, []message.Result, bool) []byte) {
	startedAt := time.Now()
	key, ok := rt.admin.decodeKey(r.Path[len(rt.prefix):])
	if !ok || hasDotOrEmptySegment(key) || len(r.Body) > rt.admin.cfg.Settings().MaxMessageBytes {
		return nil, nil
	}
	c.scope, c.key = oneKey, key
	apiKey, err := rt.admin.authorize(&c, apiKeyAccess)
	if err != nil {
		return nil, nil
	}
	push, answer := rt.Parse(key, r)
	if answer == nil {
		return nil, nil
	}
	apiKey.CountRequest()
	return []message.Push{push}, func(dst []byte, results []message.Result, last bool) []byte {
		now := time.Now()
		dst, status := rt.appendResponse(dst, answer, results[0], rt.admin.dates.format(now), last)
		rt.metrics.observe(status, now.Sub(startedAt))
		return dst
	}
}

// hasDotOrEmptySegment reports whether the router might refuse a path that ends with key.
func hasDotOrEmptySegment(key string) bool {
	for segment := range strings.SplitSeq(key, "/") {
		if isDotOrEmpty(segment) {
			return true
		}
	}
	return false
}

func (rt *loopRoute) appendResponse(dst []byte, answer LoopAnswer, result message.Result, date string, last bool) (_ []byte, status int) {
	start := len(dst)
	dst, status, err := answer(dst, result)
	if err != nil {
		dst, head := rt.admin.appendError(dst[:start], rt.Path, err)
		return head.insertBeforeBody(dst, start, date, last), head.status
	}
	if status != http.StatusNoContent {
		dst = append(dst, "Content-Length: 0\r\n"...)
	}
	if last {
		dst = append(dst, "Connection: close\r\n"...)
	}
	dst = append(append(append(dst, "Date: "...), date...), "\r\n\r\n"...)
	var buf [64]byte
	line := strconv.AppendInt(append(buf[:0], "HTTP/1.1 "...), int64(status), 10)
	line = append(append(append(line, ' '), http.StatusText(status)...), "\r\n"...)
	return slices.Insert(dst, start, line...), status
}

// ReadPayload is like ReadBody, but the body may be only as large as one message, or as the batch
// of a stream's producer.
func (c *Caller) ReadPayload(w http.ResponseWriter, isBatch bool) ([]byte, error) {
	if err := checkNoEncoding(c.request); err != nil {
		return nil, err
	}
	limit := c.listener.cfg.Settings().MaxMessageBytes
	if isBatch {
		limit = message.MaxStreamBatchBytes(limit)
	}
	return readBody(w, c.request, "max_message_bytes", limit)
}
