package durablestreams

import (
	"net/http"
	"strconv"

	"gopush/internal/feature/streams"
)

// The headers of the protocol.
const (
	headerNextOffset    = "Stream-Next-Offset"
	headerUpToDate      = "Stream-Up-To-Date"
	headerCursor        = "Stream-Cursor"
	headerClosed        = "Stream-Closed"
	headerSeq           = "Stream-Seq"
	headerTTL           = "Stream-TTL"
	headerExpiresAt     = "Stream-Expires-At"
	headerEncoding      = "Stream-SSE-Data-Encoding"
	headerForkedFrom    = "Stream-Forked-From"
	headerForkOffset    = "Stream-Fork-Offset"
	headerForkSubOffset = "Stream-Fork-Sub-Offset"
	headerProducerID    = "Producer-Id"
	headerProducerEpoch = "Producer-Epoch"
	headerProducerSeq   = "Producer-Seq"
	headerExpectedSeq   = "Producer-Expected-Seq"
	headerReceivedSeq   = "Producer-Received-Seq"
)

// The headers of gopush's extensions.
const (
	headerWriterTimeout = "Stream-Writer-Timeout"
	headerStop          = "Stream-Stop"
	headerClosedReason  = "Stream-Closed-Reason"
)

// exposedHeaders are the response headers that the scripts of other origins may read.
const exposedHeaders = "ETag, Location, " + headerNextOffset + ", " + headerUpToDate + ", " + headerCursor + ", " + headerClosed + ", " +
	headerClosedReason + ", " + headerTTL + ", " + headerExpiresAt + ", " + headerWriterTimeout + ", " + headerEncoding + ", " +
	headerProducerEpoch + ", " + headerProducerSeq + ", " + headerExpectedSeq + ", " + headerReceivedSeq

// setCommonHeaders sets the headers of all responses.
func setCommonHeaders(h http.Header) {
	const expose = "Access-Control-Expose-Headers"
	if others := h.Get(expose); others != "" {
		h.Set(expose, others+", "+exposedHeaders)
	}
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	// A writer chooses the content type, so a stream may be a web page. The sandbox gives that page
	// an origin of its own, and no scripts.
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	// Other sites cannot embed a stream with the user's cookies. This header does not apply to
	// fetch and EventSource, for which CORS decides.
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
}

// isForScript reports whether a browser would run the response to r as a script.
func isForScript(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Dest") {
	case "script", "worker", "sharedworker", "serviceworker", "audioworklet", "paintworklet":
		return true
	}
	return r.Header.Get("Service-Worker") != ""
}

// A headerSetter receives the headers of a response, which goes through net/http or an event loop.
type headerSetter interface{ Set(name, value string) }

// rawHeaders holds header lines as they are sent.
type rawHeaders []byte

// Set appends a line. The value must not contain a line break.
func (h *rawHeaders) Set(name, value string) {
	*h = append(append(append(append(*h, name...), ": "...), value...), "\r\n"...)
}

// headerMap is the type of web.Error.Header.
type headerMap map[string]string

// Set implements headerSetter.
func (h headerMap) Set(name, value string) { h[name] = value }

// setEnd sets the headers that describe the end of a stream.
func setEnd(h headerSetter, tail int64, ending streams.Ending) {
	h.Set(headerNextOffset, formatOffset(tail))
	if ending != streams.Open {
		h.Set(headerClosed, "true")
	}
	if reason := closedReason(ending); reason != "" {
		h.Set(headerClosedReason, reason)
	}
}

// closedReason returns why a stream was closed, or "" if it is open or its writer has closed it.
// A lost stream counts as abandoned, because released clients could take a new reason for success.
func closedReason(e streams.Ending) string {
	switch e {
	case streams.Stopped:
		return "stopped"
	case streams.Abandoned, streams.Lost:
		return "abandoned"
	}
	return ""
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }
