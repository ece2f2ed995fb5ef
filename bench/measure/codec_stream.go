package measure

import (
	"bytes"
	"fmt"
	"net/url"

	"gopush/internal/message"
)

// httpStreamSubscriber is a subscriber that uses GET /v1/sub, with Server-Sent Events or JSON
// lines.
type httpStreamSubscriber struct {
	host   string
	events bool
}

func (d *httpStreamSubscriber) hello(key string) []byte { return d.request(key, "") }

func (d *httpStreamSubscriber) resume(key string, id int64) []byte {
	return d.request(key, "&after="+message.FormatID(id))
}

func (d *httpStreamSubscriber) request(key, more string) []byte {
	accept := "*/*"
	if d.events {
		accept = "text/event-stream"
	}
	return fmt.Appendf(nil, "GET /v1/sub?key=%s%s HTTP/1.1\r\nHost: %s\r\nAccept: %s\r\n\r\n", url.QueryEscape(key), more, d.host, accept)
}

func (d *httpStreamSubscriber) next(buf []byte) (it item, n int, err error) {
	if buf[0] == 'H' { // The HTTP response confirms the subscription. No other line begins with H.
		n, err = parseResponseHeaders(buf, "HTTP/1.1 200 ")
		if n > 0 {
			return item{kind: itemSubscribed}, n, nil
		}
		if err != nil {
			err = fmt.Errorf("subscription %w", err)
		}
		return item{}, 0, err
	}
	// A chunk of an event stream has whole lines, so its framing is skipped like any other line.
	n = bytes.IndexByte(buf, '\n') + 1
	line := bytes.TrimPrefix(buf[:n], []byte("data: "))
	if len(line) == 0 || line[0] != '{' || bytes.HasPrefix(line, []byte(`{"position":`)) {
		return item{}, n, nil
	}
	return parseStreamLine(line, n)
}

// parseStreamLine parses {"id":"MS-SEQ","key":"KEY","msg":"PAYLOAD"}. n is the length of the line
// including its framing.
func parseStreamLine(line []byte, n int) (item, int, error) {
	_, rest, ok := bytes.Cut(line, []byte(`{"id":"`))
	idText, rest, ok2 := bytes.Cut(rest, []byte(`","key":"`))
	_, payload, ok3 := bytes.Cut(rest, []byte(`","msg":`))
	id, err := message.ParseID(string(idText))
	if !ok || !ok2 || !ok3 || err != nil {
		return item{}, 0, fmt.Errorf("%w: %.200q", errMessage, line)
	}
	return item{kind: itemMessage, payload: bytes.TrimSuffix(payload, []byte("}\n")), id: id}, n, nil
}
