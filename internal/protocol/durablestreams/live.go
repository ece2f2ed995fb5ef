package durablestreams

import (
	"errors"
	"net/http"
	"strings"
	"time"
	"unique"

	"gopush/internal/feature/streams"
	"gopush/internal/gateway"
	"gopush/internal/web"
)

const (
	// maxEventsTime limits a response with Server-Sent Events. The client then asks again.
	maxEventsTime = 10 * time.Minute
	// minLiveTime is above the time below which clients count a connection as failed.
	minLiveTime = time.Second
	// smallEventsBytes is the size up to which events wait for their subscription without a
	// reservation of memory.
	smallEventsBytes = 16 << 10
)

// sendEvents answers a read with Server-Sent Events. They begin with the data of page, if it has
// any. The function "release" frees the memory that was reserved for the read.
func (s *Server) sendEvents(r *request, q query, page *streams.Page, body []byte, isEmpty bool, release func()) error {
	rd := s.newReader(r.key, q, page, maxEventsTime)
	var first []byte
	if !isEmpty {
		first = rd.format.appendDataEvent(nil, body)
	}
	at := positionAfter(page)
	first = at.appendControlEvent(first, rd.cursor)
	h := r.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-cache, no-store, no-transform")
	h.Set("X-Accel-Buffering", "no") // Otherwise nginx would buffer the events.
	if rd.format == binaryFormat {
		h.Set(headerEncoding, "base64")
	}
	// A subscription cannot deliver the data that a fork inherits, so the client asks again for
	// that.
	if at.ending != streams.Open || page.Next < page.Origin.Offset {
		release()
		r.w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(r.w).Flush() // Otherwise net/http adds a Content-Length.
		writePage(r.w, first)
		return nil
	}
	if len(first) <= smallEventsBytes {
		release()
	}
	rd.start = &start{first: first}
	return s.subscribe(r, rd)
}

// longPoll makes a reader at the end of a stream wait for the next append.
func (s *Server) longPoll(r *request, q query, page *streams.Page) error {
	rd := s.newReader(r.key, q, page, s.cfg.Settings().Namespaces.For(r.key).Streams.PollTimeout)
	rd.isPoll, rd.mustClose, rd.start = true, r.Close || !r.ProtoAtLeast(1, 1), new(start)
	r.w.Header().Set("Content-Type", page.ContentType)
	return s.subscribe(r, rd)
}

// newReader returns a reader that continues after page, for at most the given time.
func (s *Server) newReader(key string, q query, page *streams.Page, limit time.Duration) *reader {
	now := s.cfg.Now()
	if page.HasTTL {
		limit = min(limit, page.TTL/2) // The client's next request renews the TTL.
	} else if at := page.Expiry(); !at.IsZero() {
		limit = min(limit, at.Sub(now))
	}
	// Nothing announces that the store has lost a stream, so the reader checks at this interval.
	// It should not wait longer for that than for a writer that has died.
	interval := pingInterval
	if page.WriterTimeout > 0 {
		interval = min(interval, max(page.WriterTimeout, minLiveTime))
	}
	return &reader{
		key: key, streamID: page.ID, offset: page.Next, tail: page.Tail, cursor: nextCursor(q.cursor, now),
		format: formatOf(&page.Settings), remaining: max(limit, minLiveTime), interval: interval,
	}
}

// subscribe moves the connection of r to an event loop, which sends the response.
func (s *Server) subscribe(r *request, rd *reader) error {
	var headers strings.Builder
	_ = r.w.Header().Write(&headers) // Writing to a strings.Builder cannot fail.
	rd.headers = unique.Make(headers.String())
	protocol := live{s.cfg.Streams}
	// A long poll is too short to count as a member of the key.
	join := gateway.Join{
		Key: r.key, Encoding: protocol, Resume: true, After: max(rd.offset, rd.streamID-1), Relay: true,
		Watch: !r.isPublic, Unlisted: rd.isPoll, Unannounced: rd.isPoll,
	}
	join.Admit(r.grant)
	sent := r.Request
	if !r.isPublic {
		// The admin listener has checked the origin by its own setting.
		rd.isAllowed, sent = web.AccessCheck(sent), sent.Clone(sent.Context())
		sent.Header.Del("Origin")
	}
	err := r.listener.Subscribe(r.w, sent, protocol, rd, []gateway.Join{join})
	if refusal, ok := errors.AsType[*gateway.Refusal](err); ok {
		return refusal
	}
	return nil // The client has subscribed or disconnected.
}
