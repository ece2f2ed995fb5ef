package web

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strconv"
)

// These are the error codes in the ret field of gopush-cluster's responses.
// docs/migrate/gopush-cluster.md describes the paths.
const (
	retNoNode    = 1001
	retParameter = 65534
	retInternal  = 65535
)

const (
	legacyContentType = "application/json;charset=utf-8"
	scriptContentType = "application/javascript;charset=utf-8"

	maxCallbackLength = 128 // maximum length of a JSONP callback name
)

// callbackName matches a JavaScript identifier path, such as a.b[0]. A JSONP response runs as a
// script in a web page, so any other callback must be refused.
var callbackName = regexp.MustCompile(`^[A-Za-z_$][\w$]*(\.[A-Za-z_$][\w$]*|\[[\w$]+\])*$`)

var errNoNode = &Error{Status: http.StatusServiceUnavailable, Code: "no_node", Message: "no node owns the key now, or it advertises no address for this protocol"}

// legacyVersion describes one version of gopush-cluster's HTTP API: the names of its parameters and
// the format of its responses.
type legacyVersion struct {
	keyParam, protocolParam, idParam string
	callbackParam                    string // "" if JSONP is not supported
	oldFormat                        bool   // responses include "msg":"ok", and messages are strings
}

// legacyData is the data field of a response. It is JSON whose size is known before it is written.
type legacyData interface {
	size() int64
	writeTo(ctx context.Context, w io.Writer) error
}

// literalData is a legacyData whose JSON is already in memory.
type literalData []byte

func (b literalData) size() int64 { return int64(len(b)) }

func (b literalData) writeTo(_ context.Context, w io.Writer) error {
	return writeToCaller(w, b)
}

// legacyAPI serves the gopush-cluster-compatible paths of one version on one listener.
type legacyAPI struct {
	*listener
	legacyVersion
}

// legacyAction handles a request and returns the data field of the response. It returns nil data if
// the response has no such field or if there is an error.
type legacyAction func(w http.ResponseWriter, r *http.Request) (legacyData, error)

func (l *legacyAPI) get(handle legacyAction) methodHandlers {
	return getAndHead(l.handler(handle))
}

func (l *legacyAPI) post(handle legacyAction) methodHandlers {
	return methodHandlers{http.MethodPost: l.handler(handle)}
}

// handler returns a handler that calls the given action and sends its result in the format of
// gopush-cluster.
func (l *legacyAPI) handler(handle legacyAction) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, cancel := withWorkTimeout(r)
		defer cancel()
		var found legacyData
		callback, err := l.parseCallback(r)
		if err == nil {
			found, err = handle(w, r)
		}
		a := legacyResponse{data: found, oldFormat: l.oldFormat, callback: callback, status: http.StatusOK}
		if err != nil {
			a.setError(err, l.reportError(r.Pattern, err))
		}
		if err := a.send(r.Context(), w); err != nil {
			l.reportError(r.Pattern, err)
			// Abort the connection. The client notices that the body is shorter than
			// Content-Length.
			panic(http.ErrAbortHandler)
		}
	})
}

// parseCallback returns the JSONP callback that r requests, or "". JSONP lets the requesting page
// read the response, so parseCallback refuses pages that are not allowed.
func (l *legacyAPI) parseCallback(r *http.Request) (string, error) {
	if l.callbackParam == "" {
		return "", nil
	}
	name := r.URL.Query().Get(l.callbackParam)
	switch {
	case name == "":
	case len(name) > maxCallbackLength || !callbackName.MatchString(name):
		return "", BadParameter("%s is the name of a function, of at most %d characters", l.callbackParam, maxCallbackLength)
	default:
		if err := l.checkReadingPage(r); err != nil {
			return "", err
		}
	}
	return name, nil
}

// legacyResponse is a response of the form {"data":…,"msg":"ok","ret":N}, with the members in this
// order. data and msg are optional. Clients of gopush-cluster depend on details: an iOS client
// refuses a response without Content-Length, and Java clients split a server address at its first
// colon.
type legacyResponse struct {
	data      legacyData // nil omits the member "data"
	oldFormat bool       // include the member "msg"
	ret       int
	callback  string // JSONP callback; "" for plain JSON
	status    int
	header    map[string]string // extra headers of an error; may be nil
}

// setError turns the response into the error response for err. The parameter p must be
// toError(err). The JSON member "ret" reports the error, and the HTTP status stays 200, except that
// an oversized request body gets the status 413.
func (a *legacyResponse) setError(err error, p *Error) {
	switch {
	case errors.Is(err, errNoNode):
		a.ret = retNoNode
	case p.Status < http.StatusInternalServerError:
		a.ret = retParameter
	default:
		a.ret = retInternal
	}
	if p.Status == http.StatusRequestEntityTooLarge {
		a.status = p.Status
	}
	// Quote the message, because it may contain input from the client and is sent in a header.
	reason := strconv.QuoteToASCII(p.Message)
	a.header = map[string]string{reasonHeader: reason[1 : len(reason)-1]}
	// Omit Retry-After if it is unknown whether the push was applied. Most callers of the
	// gopush-cluster-compatible paths send no Idempotency-Key, so a retry could duplicate the push.
	if p.Code != "unknown" {
		maps.Copy(a.header, p.Header)
	}
}

// reasonHeader is the response header that explains a nonzero error code in the member "ret".
// gopush-cluster only logged the reason.
const reasonHeader = "Gopush-Reason"

// envelope returns the parts of the response body before and after the data.
func (a *legacyResponse) envelope() (head, tail string) {
	head, tail = "{", `"ret":`+strconv.Itoa(a.ret)+"}"
	if a.oldFormat {
		tail = `"msg":"ok",` + tail
	}
	if a.data != nil {
		head, tail = `{"data":`, ","+tail
	}
	if a.callback != "" {
		head, tail = a.callback+"("+head, tail+")"
	}
	return head, tail
}

// appendTo appends the response body to dst. a.data must be nil or a literalData.
func (a *legacyResponse) appendTo(dst []byte) []byte {
	head, tail := a.envelope()
	dst = append(dst, head...)
	if text, ok := a.data.(literalData); ok {
		dst = append(dst, text...)
	}
	return append(dst, tail...)
}

func (a *legacyResponse) send(ctx context.Context, w http.ResponseWriter) error {
	head, tail := a.envelope()
	size, contentType := len(head)+len(tail), legacyContentType
	if a.data != nil {
		size += int(a.data.size())
	}
	if a.callback != "" {
		contentType = scriptContentType
	}
	for name, value := range a.header {
		w.Header().Set(name, value)
	}
	if h, ok := a.data.(*history); ok && h.hasGap {
		w.Header().Set(gapHeader, "true")
	}
	setStandardHeaders(w, contentType, int64(size))
	w.WriteHeader(a.status)
	io.WriteString(w, head)
	if a.data != nil {
		if err := a.data.writeTo(ctx, w); err != nil {
			return err
		}
	}
	return writeToCaller(w, []byte(tail))
}
