package durablestreams

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"gopush/internal/base/timetext"
	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/web"
)

const (
	maxNumber  = 1<<53 - 1            // the highest integer that JavaScript represents exactly
	maxSeconds = 36500 * 24 * 60 * 60 // limits a TTL and a writer timeout
)

func badHeader(format string, args ...any) error {
	return &web.Error{Status: http.StatusBadRequest, Code: "bad_header", Message: fmt.Sprintf(format, args...)}
}

// parseNumber parses the value of a header: a decimal number without a sign or leading zeros.
func parseNumber(name, text string, limit int64) (int64, error) {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || int64(n) > limit || len(text) > 1 && text[0] == '0' {
		return 0, badHeader("%s is %.50q; it must be a whole number from 0 to %d, without leading zeros", name, text, limit)
	}
	return int64(n), nil
}

// parseSeconds accepts only a whole number, as the protocol demands for a TTL.
func parseSeconds(name, text string) (time.Duration, error) {
	n, err := parseNumber(name, text, maxSeconds)
	d := time.Duration(n) * time.Second
	if mistake := timetext.CheckNotTime(name, d); mistake != nil {
		return 0, badHeader("%v", mistake)
	}
	return d, err
}

// isTrue reports whether a header is set. The protocol says to ignore all values but "true".
func isTrue(value string) bool { return strings.EqualFold(value, "true") }

// checkSingle returns an error if one of the named headers is empty or is sent more than once.
func checkSingle(h http.Header, names ...string) error {
	for _, name := range names {
		if values := h.Values(name); len(values) > 1 || len(values) == 1 && values[0] == "" {
			return badHeader("%s is empty or is sent more than once; send one value, or leave the header out", name)
		}
	}
	return nil
}

// parseCreate parses the headers of a PUT. The argument "writerTimeout" is the default.
func parseCreate(h http.Header, writerTimeout time.Duration) (c streams.Create, err error) {
	if err := checkSingle(h, headerTTL, headerExpiresAt, headerWriterTimeout, headerForkedFrom, headerForkOffset, headerForkSubOffset); err != nil {
		return c, err
	}
	c.ContentType, c.Close, c.WriterTimeout = h.Get("Content-Type"), isTrue(h.Get(headerClosed)), writerTimeout
	if text := h.Get(headerWriterTimeout); text != "" {
		timeout, ok := timetext.ParseSeconds(text)
		c.WriterTimeout = timeout
		if !ok || timeout > maxSeconds*time.Second {
			return c, badHeader("%s is %.50q; it must be a number of seconds from 0 to %d, or a duration such as 30s", headerWriterTimeout, text, int64(maxSeconds))
		}
		if err := timetext.CheckNotTime(headerWriterTimeout, timeout); err != nil {
			return c, badHeader("%v", err)
		}
	}
	c.Fork, err = parseFork(h)
	if c.Fork == nil {
		c.ContentType = cmp.Or(c.ContentType, "application/octet-stream")
	}
	return c, cmp.Or(err, checkContentType(c.ContentType), parseExpiry(h, &c.Settings))
}

func checkContentType(text string) error {
	if mediaType, _, err := mime.ParseMediaType(text); text != "" && (err != nil || !strings.Contains(mediaType, "/") || strings.ContainsAny(text, "\r\n")) {
		return badHeader("Content-Type is %.50q; it must be a media type, such as application/json", text)
	}
	return nil
}

func parseExpiry(h http.Header, s *streams.Settings) (err error) {
	switch ttl, at := h.Get(headerTTL), h.Get(headerExpiresAt); {
	case ttl != "" && at != "":
		return badHeader("send %s or %s, not both", headerTTL, headerExpiresAt)
	case ttl != "":
		s.HasTTL = true
		s.TTL, err = parseSeconds(headerTTL, ttl)
	case at != "":
		s.ExpiresAt, err = timetext.ParseTime(at)
		if err != nil || s.ExpiresAt.Unix() <= 0 {
			return badHeader("%s is %.50q; it must be a time after 1970 with an offset (RFC 3339), such as 2030-01-31T12:00:00Z", headerExpiresAt, at)
		}
	}
	return err
}

// parseFork returns nil if the request does not create a fork.
func parseFork(h http.Header) (_ *streams.Fork, err error) {
	source, offset, subOffset := h.Get(headerForkedFrom), h.Get(headerForkOffset), h.Get(headerForkSubOffset)
	if source == "" {
		if offset != "" || subOffset != "" {
			err = badHeader("%s and %s need %s", headerForkOffset, headerForkSubOffset, headerForkedFrom)
		}
		return nil, err
	}
	// A proxy may serve the streams below a longer path.
	_, encoded, _ := strings.Cut(source, pathPrefix)
	f := new(streams.Fork)
	f.Source, err = url.PathUnescape(encoded)
	if err != nil || f.Source == "" {
		return nil, badHeader("%s is %.50q; it must be the path of a stream, such as %sKEY", headerForkedFrom, source, pathPrefix)
	}
	if f.Offset, err = parseOffset(headerForkOffset, cmp.Or(offset, "now")); err != nil {
		return nil, err
	}
	f.SubOffset, err = parseNumber(headerForkSubOffset, cmp.Or(subOffset, "0"), maxNumber)
	if f.SubOffset > 0 && offset == "" {
		err = badHeader("%s needs %s", headerForkSubOffset, headerForkOffset)
	}
	return f, err
}

// appendHeaders holds the headers of a POST. Each is empty if it is absent.
type appendHeaders struct{ contentType, seq, closed, producerID, producerEpoch, producerSeq string }

// parseAppend parses a POST. The result keeps body.
func parseAppend(h appendHeaders, body []byte) (a streams.Append, err error) {
	a = streams.Append{ContentType: h.contentType, Payload: body, Close: isTrue(h.closed), Seq: h.seq}
	if a.Producer, err = parseProducer(&h); err != nil {
		return a, err
	}
	switch settings := (streams.Settings{ContentType: h.contentType}); {
	case len(body) == 0 && a.Close:
	case len(body) == 0:
		err = web.BadBody("the body is empty; send data, or close the stream with %s: true", headerClosed)
	case h.contentType == "":
		err = badHeader("Content-Type is missing; send the type of the stream")
	case settings.IsJSON():
		err = checkJSON(body)
		if err == nil && len(jsonValues(body)) == 0 {
			err = web.BadBody("the body is an empty array, which appends nothing; to append an empty array, send [[]]")
		}
	}
	return a, err
}

func parseProducer(h *appendHeaders) (p streams.Producer, err error) {
	switch {
	case h.producerID == "" && h.producerEpoch == "" && h.producerSeq == "":
		return p, nil
	case h.producerID == "" || h.producerEpoch == "" || h.producerSeq == "":
		return p, badHeader("send all of %s, %s and %s, or none of them", headerProducerID, headerProducerEpoch, headerProducerSeq)
	}
	p.ID = h.producerID
	p.Epoch, err = parseNumber(headerProducerEpoch, h.producerEpoch, maxNumber)
	if err == nil {
		p.Seq, err = parseNumber(headerProducerSeq, h.producerSeq, maxNumber)
	}
	return p, err
}

func checkJSON(body []byte) error {
	switch {
	case !utf8.Valid(body):
		return web.BadBody("the body is not UTF-8, which JSON must be")
	case message.IsJSON(body):
		return nil
	case json.Valid(body):
		return web.BadBody("the body is nested more than %d levels deep, which many readers cannot parse", message.MaxDepth)
	case bytes.HasPrefix(body, []byte("\uFEFF")):
		return web.BadBody("the body begins with a byte order mark, which JSON does not allow")
	}
	return web.BadBody("the body must be one JSON value, or an array of values: %v", json.Unmarshal(body, new(json.RawMessage)))
}

// jsonValues returns the values of a valid JSON payload, separated by commas. An array stands for
// its elements.
func jsonValues(payload []byte) []byte {
	payload = bytes.TrimSpace(payload)
	if len(payload) > 1 && payload[0] == '[' {
		return bytes.TrimSpace(payload[1 : len(payload)-1])
	}
	return payload
}

// The values of the parameter "live".
const (
	liveLongPoll = "long-poll"
	liveSSE      = "sse"
)

// query holds the parameters of a GET.
type query struct {
	offset       int64
	live, cursor string
}

// parseQuery parses the query of a GET. The protocol says to ignore unknown parameters.
func parseQuery(raw string) (q query, err error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return q, web.BadParameter("the query cannot be read; percent-encode its values")
	}
	q.live, q.cursor = values.Get("live"), values.Get("cursor")
	switch offsets := values["offset"]; {
	case q.live != "" && q.live != liveLongPoll && q.live != liveSSE:
		err = web.BadParameter("live is %.50q; it must be %s or %s", q.live, liveLongPoll, liveSSE)
	case len(offsets) > 1:
		err = web.BadParameter("offset is given %d times; give it once", len(offsets))
	case len(offsets) == 1:
		q.offset, err = parseOffset("offset", offsets[0])
	case q.live != "":
		err = web.BadParameter("a live read needs an offset: -1 for the start, now for the end, or a value of %s", headerNextOffset)
	}
	return q, err
}
