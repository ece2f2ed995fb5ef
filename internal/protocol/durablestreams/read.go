package durablestreams

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

// pageBytes limits the stored data in one response, unless a single append is larger.
const pageBytes = 1 << 20

// describe serves HEAD.
func (s *Server) describe(r *request) error {
	st, err := grant.Use(r.grant, grant.Resume, func(key string) (streams.State, error) {
		return s.cfg.Streams.State(r.ctx, key)
	})
	if err != nil {
		return toResponse(err)
	}
	h := r.w.Header()
	h.Set("Content-Type", st.ContentType)
	setEnd(h, st.Tail, st.Ending)
	if st.HasTTL {
		h.Set(headerTTL, formatInt(int64(st.TTL/time.Second)))
	} else if at := st.Expiry(); !at.IsZero() {
		h.Set(headerExpiresAt, at.UTC().Format("2006-01-02T15:04:05.000Z"))
	}
	if st.WriterTimeout > 0 {
		h.Set(headerWriterTimeout, formatInt(int64(st.WriterTimeout/time.Second)))
	}
	return nil
}

// read serves GET. Every read begins with a page from the store, which also checks the offset and
// renews the TTL.
func (s *Server) read(r *request) error {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return err
	}
	if isForScript(r.Request) {
		return errScript
	}
	largest := max(pageBytes, message.MaxStreamBatchBytes(s.cfg.Settings().MaxMessageBytes))
	// If every read reserved memory for a high max_message_bytes, reads would run one at a time.
	if largest > message.MaxStreamBatchBytes(pageBytes) {
		if err := s.readWith(r, q, s.cfg.Streams.ReadSmall, pageBytes); !errors.Is(err, streams.ErrMayBeLarge) {
			return err
		}
	}
	return s.readWith(r, q, s.cfg.Streams.Read, largest)
}

type readFunc func(ctx context.Context, key string, offset int64, maxBytes int) (streams.Page, error)

// readWith serves GET with a function that reads at most "largest" bytes.
func (s *Server) readWith(r *request, q query, read readFunc, largest int) error {
	ctx, release, err := s.cfg.Gateway.ReserveRead(r.ctx, fair.AddressOf(s.cfg.Gateway.ClientOf(r.Request).Addr()), r.key, largest)
	if err != nil {
		return errBusy
	}
	defer release()
	page, err := grant.Use(r.grant, grant.Resume, func(key string) (streams.Page, error) {
		return read(ctx, key, q.offset, pageBytes)
	})
	if err != nil {
		return toResponse(err)
	}
	body := joinChunks(page.IsJSON(), page.Chunks)
	isEmpty := len(page.Chunks) == 0
	if r.isPublic && !isEmpty {
		s.cfg.OnRead(r.Request, r.grant.Credential().User(), r.key, page.Chunks[0].Offset, page.Chunks[len(page.Chunks)-1].Offset)
	}
	page.Chunks = nil
	if q.live == liveSSE {
		return s.sendEvents(r, q, &page, body, isEmpty, release)
	}
	release()
	if q.live == liveLongPoll && isEmpty && !page.IsClosed() {
		return s.longPoll(r, q, &page)
	}
	s.sendPage(r, q, &page, body, isEmpty)
	return nil
}

// joinChunks returns the data of consecutive chunks. That of a JSON stream is one array.
func joinChunks(isJSON bool, chunks []streams.Chunk) []byte {
	size := len("[]")
	for i := range chunks {
		size += len(chunks[i].Payload) + len(",")
	}
	body := make([]byte, 0, size)
	if !isJSON {
		for i := range chunks {
			body = append(body, chunks[i].Payload...)
		}
		return body
	}
	body = append(body, '[')
	for i := range chunks {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, jsonValues(chunks[i].Payload)...)
	}
	return append(body, ']')
}

// position tells a reader where it is after some data.
type position struct {
	offset     int64
	isUpToDate bool
	ending     streams.Ending // Open unless the reader is at the end of a closed stream
}

func positionAfter(page *streams.Page) position {
	if page.Next < page.Tail {
		return position{offset: page.Next}
	}
	return position{page.Next, true, page.Ending}
}

// setHeaders sets the headers of a read. A cursor of 0 is not sent.
func (p position) setHeaders(h headerSetter, cursor int64) {
	setEnd(h, p.offset, p.ending)
	if p.isUpToDate {
		h.Set(headerUpToDate, "true")
	}
	if cursor != 0 && p.ending == streams.Open {
		h.Set(headerCursor, formatInt(cursor))
	}
}

// entityTag returns the ETag of a response that begins at the offset "from" of a stream. It changes
// with every header that describes the end.
func (p position) entityTag(streamID, from int64) string {
	return fmt.Sprintf(`"%x:%x:%x:%t:%d"`, streamID, from, p.offset, p.isUpToDate, p.ending)
}

// sendPage answers a read that does not have to wait.
func (s *Server) sendPage(r *request, q query, page *streams.Page, body []byte, isEmpty bool) {
	h, at, cursor := r.w.Header(), positionAfter(page), int64(0)
	if q.live != "" {
		cursor = nextCursor(q.cursor, s.cfg.Now())
	}
	at.setHeaders(h, cursor)
	if q.live != "" && isEmpty {
		r.w.WriteHeader(http.StatusNoContent)
		return
	}
	if q.offset != streams.AtTail {
		tag := at.entityTag(page.ID, q.offset)
		h.Set("ETag", tag)
		// A browser may keep the page, but must ask again, because its access may have ended.
		h.Set("Cache-Control", "private, no-cache")
		if strings.Contains(r.Header.Get("If-None-Match"), tag) {
			r.w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	h.Set("Content-Type", page.ContentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	writePage(r.w, body)
}

func writePage(w http.ResponseWriter, body []byte) {
	web.SetPageDeadline(w, len(body))
	w.Write(body)
}
