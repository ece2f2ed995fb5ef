package web

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/auth"
	"gopush/internal/message"
	"gopush/internal/trust"
	"gopush/internal/wire/http1"
)

// pushPath is a route that pushes messages. Its response is the same whether net/http or an event
// loop has read the request.
//
//	net/http ─> read ──┬─> pushes ─> receipts ─> answer
//	loop ─────> plain ─┘
type pushPath struct {
	pattern string
	guard   guard

	// read converts a request to pushes, or returns an error for fail. An error that is returned
	// together with pushes is a warning: the pushes are applied, and the response includes the
	// warning. bad holds the invalid pushes. read is nil if the path has its own handler.
	read func(w http.ResponseWriter, r *http.Request) (pushes []message.Push, bad badItems, err error)
	// plain is like read, for a request that an event loop has read. key is the key in the path, or
	// nil if the path has none. plain returns nil if the request needs read, either to be accepted
	// or to be refused.
	plain func(key []byte, r *http1.Request) []message.Push
	// answer appends the response body to dst. route is the pattern.
	answer func(dst []byte, route string, pushes []message.Push, receipts []message.Receipt) ([]byte, reply)
	// fail appends the response body for a request for which read returned no pushes.
	fail func(dst []byte, route string, err error) ([]byte, reply)

	direct direct // set by handlePush
}

// publishing returns the handler of p.
func (l *listener) publishing(p *pushPath) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, cancel := bounded(r)
		defer cancel()
		pushes, bad, err := p.read(w, r)
		if len(pushes) == 0 {
			body, head := p.fail(nil, p.pattern, err)
			head.send(w, body)
			return
		}
		body, head := p.answer(nil, p.pattern, pushes, l.publish(r.Context(), pushes, bad))
		if err != nil && head.status == http.StatusOK {
			body = appendWarning(body, err)
		}
		head.send(w, body)
	})
}

// badItems maps the indexes of the invalid pushes in a request to their errors. Invalid pushes do
// not prevent the others.
type badItems map[int]error

// publish applies the pushes that are not in bad, and returns a receipt for every push, including
// the bad ones.
func (l *listener) publish(ctx context.Context, pushes []message.Push, bad badItems) []message.Receipt {
	if len(bad) == 0 {
		return l.cfg.Keys.Publish(ctx, pushes)
	}
	var good []message.Push
	for i := range pushes {
		if bad[i] == nil {
			good = append(good, pushes[i])
		}
	}
	pushed, receipts := l.cfg.Keys.Publish(ctx, good), make([]message.Receipt, len(pushes))
	for i := range receipts {
		if err := bad[i]; err != nil {
			receipts[i].Err = err
			continue
		}
		receipts[i], pushed = pushed[0], pushed[1:]
	}
	return receipts
}

// appendWarning adds the member "warning" to the JSON object in body.
func appendWarning(body []byte, warning error) []byte {
	body = append(bytes.TrimSuffix(body, []byte("}")), `,"warning":`...)
	return append(appendText(body, warning.Error()), '}')
}

// match reports whether path matches p, and returns the key in the path, still percent-encoded.
func (p *pushPath) match(path []byte) (key []byte, ok bool) {
	prefix, keyed := strings.CutSuffix(p.pattern, "{key}")
	if !keyed {
		return nil, string(path) == prefix
	}
	if len(path) <= len(prefix) || string(path[:len(prefix)]) != prefix {
		return nil, false
	}
	key = path[len(prefix):]
	return key, bytes.IndexByte(key, '/') < 0
}

// AdminHandler serves an admin listener. It handles all requests through net/http, and also handles
// plain pushes that an event loop has read.
type AdminHandler struct {
	*listener
	paths []*pushPath
	dates dates
	host  atomic.Pointer[string] // caches the last Host header, which usually repeats
}

// handlePush adds a push route. handler serves the requests that come through net/http.
func (h *AdminHandler) handlePush(p *pushPath, handler http.Handler) {
	p.direct = h.cfg.Metrics.direct(p.pattern)
	h.paths = append(h.paths, p)
	h.handle(p.pattern, p.guard, methods{http.MethodPost: handler}).rights[allMethods] = auth.Push
}

// Pushes returns the function that handles the requests which an event loop reads on one
// connection. from is the caller, and peer is its address as "IP:PORT".
//
// That function returns the pushes in r, and does not retain r. If it returns no pushes, the
// request must be passed to net/http, which parses it again. The function answer appends the same
// response to dst that net/http would send. The argument last is true if the connection closes
// after that response.
func (h *AdminHandler) Pushes(from trust.Caller, peer string) func(r *http1.Request) (pushes []message.Push, answer func(dst []byte, receipts []message.Receipt, last bool) []byte) {
	return func(r *http1.Request) ([]message.Push, func([]byte, []message.Receipt, bool) []byte) {
		return h.pushesOf(h.callerOfPlain(from, peer, r), r)
	}
}

func (h *AdminHandler) pushesOf(c caller, r *http1.Request) ([]message.Push, func(dst []byte, receipts []message.Receipt, last bool) []byte) {
	began := time.Now()
	p, key := h.find(r.Path)
	if p == nil || h.admit(c, p.guard) != nil {
		return nil, nil
	}
	pushes := p.plain(key, r)
	if pushes == nil {
		return nil, nil
	}
	return pushes, func(dst []byte, receipts []message.Receipt, last bool) []byte {
		start, now := len(dst), time.Now()
		dst, head := p.answer(dst, p.pattern, pushes, receipts)
		p.direct.answered(head.status, now.Sub(began))
		return head.insert(dst, start, h.dates.at(now), last)
	}
}

func (h *AdminHandler) find(path []byte) (p *pushPath, key []byte) {
	for _, p := range h.paths {
		if key, ok := p.match(path); ok {
			return p, key
		}
	}
	return nil, nil
}

// callerOfPlain returns the sender of a request that an event loop has read. Such a request never
// comes from a web page. A forwarded request needs an API key here, because only the net/http path
// looks up the client behind a proxy.
func (h *AdminHandler) callerOfPlain(from trust.Caller, peer string, r *http1.Request) caller {
	if r.Forwarded {
		from = trust.Caller{}
	}
	host := h.host.Load()
	if host == nil || *host != string(r.Host) {
		sent := string(r.Host)
		host = &sent
		h.host.Store(host)
	}
	return caller{right: auth.Push, host: *host, from: from, peer: peer, proxied: r.Forwarded, authorization: string(r.Authorization), apiKey: string(r.APIKey)}
}

// plainKey decodes and validates a percent-encoded key from a path.
func (l *listener) plainKey(encoded []byte) (key string, ok bool) {
	key, err := url.PathUnescape(string(encoded))
	if err != nil {
		return "", false
	}
	_, err = l.keyOf(key)
	return key, err == nil
}

// plainQuery returns the values of the named parameters, with "" for an absent one. ok is false if
// the query repeats a parameter, has an unknown one, or is malformed.
func plainQuery(query []byte, names ...string) (values [2]string, ok bool) {
	if bytes.IndexByte(query, ';') >= 0 {
		return values, false
	}
	var seen [2]bool
	for pair := range bytes.SplitSeq(query, []byte{'&'}) {
		name, value, _ := bytes.Cut(pair, []byte{'='})
		i := slices.Index(names, string(name))
		if i < 0 || seen[i] {
			return values, false
		}
		text, err := url.QueryUnescape(string(value))
		if err != nil {
			return values, false
		}
		values[i], seen[i] = text, true
	}
	return values, true
}
