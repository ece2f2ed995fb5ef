package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"gopush/internal/fair"
	"gopush/internal/message"
)

// history is the data of a gopush-cluster-compatible response: the stored messages of a key after a
// given ID.
//
// A key may have a thousand messages of a megabyte each, and old clients need the Content-Length
// before the body. A history that exceeds one page is therefore read twice, page by page: once to
// compute its size, and once to write it. If messages expire in between, the response is padded
// with spaces, which JSON ignores.
//
// A history holds at most one page in memory, and all histories of one address hold at most
// maxPages. A caller that does not read a page within pageTimeout is dropped to free the memory.
type history struct {
	keys   Keys
	beside []message.Message // messages from gopush-cluster's message processes, sorted by ID
	held   *fair.Room        // the listener's budget for pages in memory
	from   fair.Address      // the caller's address
	key    string
	old    bool // old format: messages are strings, and an empty pmsgs list is added

	first, to int64  // first and last message ID
	length    int64  // size of the encoded messages, including commas
	only      []byte // the encoded messages, if they form a single small page
}

const (
	// maxPages is the number of pages that one address may hold in memory. Further reads wait. All
	// addresses together may hold a quarter more.
	maxPages = 64
	// smallPage is the number of bytes that a history may hold outside that budget.
	smallPage   = 64 << 10
	pageTimeout = 20 * time.Second // pageTimeout is the write timeout for one page.
)

// readHistory returns the history of key after the ID mid, or nil if there are no such messages.
func readHistory(ctx context.Context, l *listener, from fair.Address, key string, mid int64, old bool) (*history, error) {
	if mid == math.MaxInt64 {
		return nil, nil
	}
	h := &history{keys: l.cfg.Keys, held: l.pages, from: from, key: key, old: old, first: mid + 1, to: math.MaxInt64}
	if l.cfg.Beside != nil {
		var err error
		if h.beside, err = l.cfg.Beside.StoredBeside(ctx, key, mid); err != nil {
			return nil, err
		}
	}
	e, err := l.excerpt(ctx, message.RangeQuery{Key: key, From: h.first, To: h.to, Limit: excerptMessages})
	if err != nil {
		return nil, err
	}
	if e.Complete && len(h.beside) == 0 {
		if len(e.Messages) == 0 {
			return nil, nil
		}
		if page := h.encode(e.Messages, true); len(page) <= smallPage {
			h.only, h.length = page, int64(len(page))
			return h, nil
		}
	}
	pages, last := 0, int64(0)
	err = h.pages(ctx, func(page []byte, mid int64) error {
		h.length += int64(len(page))
		if pages++; pages == 1 && len(page) <= smallPage {
			h.only = page
		} else {
			h.only = nil
		}
		last = mid
		return nil
	})
	if pages == 0 || err != nil {
		return nil, err
	}
	h.to = last
	return h, nil
}

// pages reads the history page by page. It calls do with each encoded page and the ID of the page's
// last message.
func (h *history) pages(ctx context.Context, do func(page []byte, last int64) error) error {
	for from := h.first; ; {
		last, err := h.page(ctx, from, do)
		if err != nil || last == 0 || last >= h.to {
			return err
		}
		from = last + 1
	}
}

// page waits for memory, reads the page that starts at the ID from, and passes it to do. It returns
// the page's last ID, or 0 if there are no more messages.
func (h *history) page(ctx context.Context, from int64, do func(page []byte, last int64) error) (last int64, err error) {
	if err := h.held.Take(ctx, h.from, 1); err != nil {
		return 0, fmt.Errorf("%w: %w", errGone, err)
	}
	defer h.held.Give(h.from, 1)
	found, err := h.keys.Range(ctx, h.key, from, h.to, false, 0, pageBytes)
	if err != nil {
		return 0, err
	}
	if found = withBeside(found, h.beside, from, h.to); len(found) == 0 {
		return 0, nil
	}
	last = found[len(found)-1].Mid
	return last, do(h.encode(found, from == h.first), last)
}

// encode returns messages as comma-separated JSON. Unless first is set, the result also begins with
// a comma.
func (h *history) encode(messages []message.Message, first bool) []byte {
	var b []byte
	for i := range messages {
		if !first || i > 0 {
			b = append(b, ',')
		}
		if h.old {
			b = append(b, encode(string(messages[i].AppendJSON(nil, true, false)), "")...)
		} else {
			b = messages[i].AppendJSON(b, false, false)
		}
	}
	return forScript(b)
}

// forScript escapes U+2028 and U+2029, so that the JSON is also valid in a script. These characters
// occur only inside strings, but JavaScript before 2019 treats them as line endings.
func forScript(json []byte) []byte {
	json = bytes.ReplaceAll(json, []byte("\u2028"), []byte(`\u2028`))
	return bytes.ReplaceAll(json, []byte("\u2029"), []byte(`\u2029`))
}

func (h *history) size() int64 {
	head, tail := h.frame()
	return int64(len(head)) + h.length + int64(len(tail))
}

func (h *history) frame() (head, tail string) {
	if h.old {
		return `{"msgs":[`, `],"pmsgs":[]}`
	}
	return `{"msgs":[`, `]}`
}

func (h *history) writeTo(ctx context.Context, w io.Writer) error {
	head, tail := h.frame()
	io.WriteString(w, head)
	if err := h.writeMessages(ctx, w); err != nil {
		return err
	}
	return toCaller(w, []byte(tail))
}

// toCaller writes a part of a response. A write error is attributed to the caller and wrapped in
// errGone.
func toCaller(w io.Writer, part []byte) error {
	if _, err := w.Write(part); err != nil {
		return fmt.Errorf("%w: %w", errGone, err)
	}
	return nil
}

// spaces is the padding that replaces messages that expired between the two reads.
const spaces = "                                                                "

func (h *history) writeMessages(ctx context.Context, w io.Writer) error {
	if h.only != nil {
		return toCaller(w, h.only)
	}
	left := h.length
	err := h.pages(ctx, func(page []byte, _ int64) error {
		left -= int64(len(page))
		if rw, ok := w.(http.ResponseWriter); ok {
			// net/http resets the deadline for the next request.
			http.NewResponseController(rw).SetWriteDeadline(time.Now().Add(pageTimeout))
		}
		return toCaller(w, page)
	})
	for ; left > 0 && err == nil; left -= int64(len(spaces)) {
		err = toCaller(w, []byte(spaces[:min(left, int64(len(spaces)))]))
	}
	return err
}
