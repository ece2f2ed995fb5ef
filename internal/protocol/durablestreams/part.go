package durablestreams

import (
	"cmp"
	"net/url"
	"time"
	"unicode/utf8"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/web"
)

// A Part is the data of a stream between two offsets, for a protocol that carries many streams on
// one connection. The offsets are those of this package, so a reader can change between protocols.
type Part struct {
	Key string `json:"key"`
	// From and To are empty if the stream was deleted.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Text holds the data if that is valid UTF-8. Otherwise Escaped holds it, percent-encoded.
	Text    string `json:"text,omitempty"`
	Escaped string `json:"escaped,omitempty"`
	IsJSON  bool   `json:"json,omitempty"` // the data is an array of JSON values
	HasMore bool   `json:"more,omitempty"` // stored data follows, for which the reader must ask
	End     string `json:"end,omitempty"`  // why the stream ends at To; empty if it continues
}

// PartOfPage returns the part for a page that was read from the given offset.
func PartOfPage(key string, from int64, page *streams.Page) Part {
	at := positionAfter(page)
	p := Part{Key: key, From: formatOffset(from), To: formatOffset(at.offset), IsJSON: page.IsJSON(), HasMore: !at.isUpToDate}
	if at.ending != streams.Open {
		p.End = cmp.Or(closedReason(at.ending), "complete")
	}
	if data := joinChunks(p.IsJSON, page.Chunks); utf8.Valid(data) {
		p.Text = string(data)
	} else {
		p.Escaped = url.PathEscape(string(data))
	}
	return p
}

// PartOfMessage returns the part for one message of a stream.
func PartOfMessage(key string, m *message.Message) Part {
	st, ok := streams.StateOf(m)
	if !ok || st.IsDeleted {
		return Part{Key: key}
	}
	page := streams.Page{State: st, Next: st.Tail}
	if !m.IsControl() {
		page.Chunks = []streams.Chunk{{Payload: m.Payload}}
	}
	return PartOfPage(key, m.VisiblePrev(), &page)
}

// ParseOffset parses an offset of a Part, "-1" for the start, or "now" for streams.AtTail.
func ParseOffset(text string) (int64, error) { return parseOffset("offset", text) }

// Refusal returns the response for an error of package streams, or nil for any other error.
func Refusal(err error) *web.Error { return findRefusal(err) }

// RecheckInterval returns the time without new data after which a reader of parts should read
// again. That read renews the TTL, and reveals a stream that has expired or that the store has
// lost.
func RecheckInterval(st *streams.State, now time.Time) time.Duration {
	interval := min(pingInterval, cmp.Or(st.WriterTimeout, pingInterval))
	if st.HasTTL {
		interval = min(interval, st.TTL/2)
	} else if at := st.Expiry(); !at.IsZero() {
		interval = min(interval, at.Sub(now))
	}
	return max(interval, minLiveTime/2)
}
