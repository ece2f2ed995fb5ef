package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"gopush/internal/auth"
	"gopush/internal/message"
	"gopush/internal/wire/proxy"
)

// Error is the error response for a request, or for one item of a batch. A Route may return one to
// choose its status and code.
type Error struct {
	Status  int               `json:"-"`
	Code    string            `json:"code"`    // for programs; the label of the metric
	Message string            `json:"message"` // what is wrong and what to do
	Header  map[string]string `json:"-"`       // extra response headers
}

func (p *Error) Error() string { return p.Message }

var (
	errNoKey    = unauthorized("api_key_missing", "this listener needs an API key: send it as Authorization: Bearer SECRET or X-API-Key: SECRET (setting api_keys); on loopback local programs need none, unless a proxy passes their requests on or api_keys_on_loopback is set")
	errWrongKey = unauthorized("api_key_wrong", "this API key is not one of the setting api_keys; of NAME:SECRET, send only SECRET")

	errHost = &Error{Status: http.StatusForbidden, Code: "host", Message: "this loopback listener was asked under a name that is not a loopback one; add the name to the setting allowed_hosts"}
	// errGone means that the caller closed the connection before the response was complete. It is
	// only counted, never sent.
	errGone = &Error{Status: http.StatusBadRequest, Code: "gone", Message: "the caller closed the connection before the end of the answer"}

	errOrigin   = &Error{Status: http.StatusForbidden, Code: "origin", Message: "a web page asked, from an origin that is not allowed; add the origin to the setting admin_origins"}
	errPage     = &Error{Status: http.StatusForbidden, Code: "origin", Message: "a web page asked, from an origin that may not read this; add the origin to the setting allowed_origins"}
	errProxied  = unauthorized("api_key_missing", "a proxy that is not in trusted_proxies forwarded this request for somebody: send an API key as Authorization: Bearer SECRET or X-API-Key: SECRET (setting api_keys), or name the proxy in the setting trusted_proxies")
	errDisagree = &Error{Status: http.StatusBadRequest, Code: "forwarded", Message: proxy.ErrDisagree.Error()}
)

func unauthorized(code, text string) *Error {
	return &Error{Status: http.StatusUnauthorized, Code: code, Message: text, Header: map[string]string{"WWW-Authenticate": `Bearer realm="gopush"`}}
}

// BadParameter returns the error for an invalid query parameter, with the status 400.
func BadParameter(format string, args ...any) *Error {
	return &Error{Status: http.StatusBadRequest, Code: "bad_parameter", Message: fmt.Sprintf(format, args...)}
}

func errBody(format string, args ...any) *Error {
	return &Error{Status: http.StatusBadRequest, Code: "bad_body", Message: fmt.Sprintf(format, args...)}
}

func errLarge(limit string, most int) *Error {
	return &Error{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body is larger than %d bytes, %s", most, limit)}
}

// problemOf converts err to an error response.
func problemOf(err error) *Error {
	if p := (*Error)(nil); errors.As(err, &p) {
		return p
	}
	if r := Refusal(nil); errors.As(err, &r) {
		return problemOfRefusal(r)
	}
	p := &Error{Message: err.Error()}
	switch {
	case errors.Is(err, message.ErrKey):
		p.Status, p.Code = http.StatusBadRequest, "bad_key"
	case errors.Is(err, message.ErrIdemKey):
		p.Status, p.Code = http.StatusBadRequest, "bad_idempotency_key"
	case errors.Is(err, auth.ErrRegister):
		p.Status, p.Code = http.StatusBadRequest, "bad_token"
	case errors.Is(err, message.ErrToken):
		p.Status, p.Code = http.StatusForbidden, "token"
	case errors.Is(err, message.ErrUnknownKey): // Do not reveal which keys have tokens.
		p.Status, p.Code, p.Message = http.StatusForbidden, "token", message.ErrToken.Error()
	case errors.Is(err, auth.ErrKeySet): // The details have the address of the identity provider.
		p.Status, p.Code, p.Message = http.StatusServiceUnavailable, "unavailable", auth.ErrKeySet.Error()+", try again later"
		p.Header = map[string]string{"Retry-After": "1"}
	case errors.Is(err, message.ErrTooLarge):
		p.Status, p.Code = http.StatusRequestEntityTooLarge, "too_large"
	case errors.Is(err, message.ErrSkipped):
		p.Status, p.Code = http.StatusConflict, "skipped"
		p.Message = "an earlier message of this call to the same key failed; send both again"
	case errors.Is(err, message.ErrUnavailable):
		p.Status, p.Code = http.StatusServiceUnavailable, "unavailable"
		p.Message += "; nothing was stored, try again later"
		p.Header = map[string]string{"Retry-After": "1"}
	case errors.Is(err, message.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		p.Status, p.Code = http.StatusGatewayTimeout, "unknown"
		p.Message += "; it may or may not have been done, try again (a push that is repeated with its Idempotency-Key is stored once)"
		p.Header = map[string]string{"Retry-After": "1"}
	default:
		p.Status, p.Code, p.Message = http.StatusInternalServerError, "internal", "internal error; the log of the node has it"
	}
	return p
}

func problemOfRefusal(r Refusal) *Error {
	status, code, retryAfter := r.Refused()
	p := &Error{Status: status, Code: code, Message: r.Error(), Header: map[string]string{"Connection": "close"}}
	if retryAfter > 0 {
		p.Header["Retry-After"] = strconv.Itoa(int((retryAfter + time.Second - 1) / time.Second))
	}
	if status == http.StatusForbidden {
		p.Header["WWW-Authenticate"] = `Bearer realm="gopush"`
	}
	return p
}

// orRefuse returns a handler that calls serve and sends its error, if any, as the response.
func (l *listener) orRefuse(serve func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			l.refuse(w, r, err)
		}
	})
}

// refuse sends err as an error response of the v1 API.
func (l *listener) refuse(w http.ResponseWriter, r *http.Request, err error) {
	body, head := l.refusal(nil, r.Pattern, err)
	head.send(w, body)
}

// refusal appends the body of the v1 error response for err, and returns its status and headers.
func (l *listener) refusal(dst []byte, route string, err error) ([]byte, reply) {
	p := l.note(route, err)
	body := encode(map[string]*Error{"error": p}, "")
	return append(dst, body...), reply{status: p.Status, contentType: jsonV1, header: p.Header}
}

// note counts and logs err, and returns its error response. Internal errors are logged as errors,
// and all others at debug level.
func (l *listener) note(route string, err error) *Error {
	p := problemOf(err)
	l.cfg.Metrics.refused.WithLabelValues(p.Code).Inc()
	if p.Status == http.StatusInternalServerError {
		l.cfg.Log.Error("http request", "route", route, "err", err)
	} else {
		l.cfg.Log.Debug("http request refused", "route", route, "reason", p.Code)
	}
	return p
}

// jsonV1 is the content type of the JSON responses of the v1 API.
const jsonV1 = "application/json"

// sendJSON sends v as a JSON response of the v1 API.
func sendJSON(w http.ResponseWriter, status int, v any) {
	send(w, status, jsonV1, encode(v, ""))
}

// encode returns v as JSON without a final newline and without needless escapes.
func encode(v any, indent string) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		panic(err) // All response types can be encoded, so this is a bug.
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
