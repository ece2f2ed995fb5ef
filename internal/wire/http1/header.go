package http1

import "bytes"

// headerParser holds the state of a request while its headers are parsed.
type headerParser struct {
	*Request
	length        int  // the Content-Length, or noLength
	hasConnection bool // a Connection header was seen
}

// noLength is the value of headerParser.length until a Content-Length header is seen.
const noLength = -1

// maxName is an upper bound on the length of the header names that parseHeader knows.
const maxName = 20

// parseHeader parses one header line and reports whether it is in the strict subset of HTTP that
// this package accepts. That requires a known name, and a value of only visible ASCII, spaces and
// tabs. The line must not repeat a header that may occur only once.
func (h *headerParser) parseHeader(line []byte) bool {
	name, value, found := bytes.Cut(line, []byte{':'})
	value = bytes.Trim(value, " \t")
	if !found || len(name) > maxName || !isText(value) {
		return false
	}
	var lower [maxName]byte
	for i, c := range name {
		if lower[i] = c; c >= 'A' && c <= 'Z' {
			lower[i] = c | 0x20
		}
	}
	switch string(lower[:len(name)]) {
	case "host":
		return isHost(value) && setOnce(&h.Host, value)
	case "content-length":
		return h.parseContentLength(value)
	case "connection":
		duplicate := h.hasConnection
		h.hasConnection = true
		return !duplicate && bytes.EqualFold(value, []byte("keep-alive"))
	case "authorization":
		return setOnce(&h.Authorization, value)
	case "x-api-key":
		return setOnce(&h.APIKey, value)
	case "idempotency-key":
		return setOnce(&h.IdemKey, value)
	case "content-type":
		return setOnce(&h.ContentType, value)
	case "stream-seq":
		return setOnce(&h.Stream.Seq, value)
	case "stream-closed":
		return setOnce(&h.Stream.Closed, value)
	case "producer-id":
		return setOnce(&h.Stream.ProducerID, value)
	case "producer-epoch":
		return setOnce(&h.Stream.ProducerEpoch, value)
	case "producer-seq":
		return setOnce(&h.Stream.ProducerSeq, value)
	case "accept", "accept-encoding", "accept-language", "user-agent", "sec-fetch-mode",
		"traceparent", "tracestate", "baggage", "x-request-id", "x-pusher-library":
		return true // These headers are allowed but ignored.
	case "x-forwarded-for", "x-forwarded-proto", "x-real-ip":
		h.Forwarded = true
		return true
	}
	return false
}

// setOnce sets *part to value. It returns false if *part is already set or value is empty.
func setOnce(part *[]byte, value []byte) bool {
	if len(*part) > 0 || len(value) == 0 {
		return false
	}
	*part = value
	return true
}

// maxDigits limits the digits of Content-Length so that the value fits in an int.
const maxDigits = 9

func (h *headerParser) parseContentLength(value []byte) bool {
	if h.length != noLength || len(value) == 0 || len(value) > maxDigits {
		return false
	}
	h.length = 0
	for _, c := range value {
		if c < '0' || c > '9' {
			return false
		}
		h.length = h.length*10 + int(c-'0')
	}
	return true
}

func isText(b []byte) bool {
	for _, c := range b {
		if (c < ' ' || c > '~') && c != '\t' {
			return false
		}
	}
	return true
}

// isHost reports whether b contains only characters of host names, IP addresses and ports.
func isHost(b []byte) bool {
	for _, c := range b {
		if !isAlnum(c) && c != '.' && c != '-' && c != '_' && c != ':' && c != '[' && c != ']' {
			return false
		}
	}
	return true
}
