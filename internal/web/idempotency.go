package web

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// idemHeader is the request header for the idempotency key, as defined in
// draft-ietf-httpapi-idempotency-key-header. The quotation marks around its value are optional.
const idemHeader = "Idempotency-Key"

// replayed is the response header that marks a push as a repeat of one that was already stored.
// Other APIs use the same name.
const replayed = "Idempotent-Replayed"

// idemKeyOf returns the idempotency key of r, or nil if it has none.
func idemKeyOf(r *http.Request) ([]byte, error) {
	values := r.Header[idemHeader]
	switch len(values) {
	case 0:
		return nil, nil
	case 1:
		return parseIdemKey(values[0])
	}
	return nil, fmt.Errorf("%w: %s is given %d times; give it once", message.ErrIdemKey, idemHeader, len(values))
}

// plainIdemKey is like idemKeyOf, for a request that an event loop has read. ok is false where
// idemKeyOf would return an error.
func plainIdemKey(r *http1.Request) (idemKey []byte, ok bool) {
	if len(r.IdemKey) == 0 {
		return nil, true
	}
	idemKey, err := parseIdemKey(string(r.IdemKey))
	return idemKey, err == nil
}

// parseIdemKey parses the value of the Idempotency-Key header.
func parseIdemKey(s string) ([]byte, error) {
	if len(s) > 1 && strings.HasPrefix(s, `"`) && strings.HasSuffix(s, `"`) {
		s = s[1 : len(s)-1]
	}
	return checkIdemKey(s)
}

// unset lists the strings that JavaScript, Python and Go produce when a missing value is converted
// to text, as in {"Idempotency-Key": undefined}.
var unset = [...]string{"undefined", "null", "NaN", "[object Object]", "None", "nil", "<nil>"}

// checkIdemKey validates the idempotency key s and returns it. It returns nil without an error if s
// is listed in unset.
func checkIdemKey(s string) ([]byte, error) {
	switch {
	case s == "":
		return nil, fmt.Errorf("%w: it is empty; leave it out", message.ErrIdemKey)
	case len(s) > message.MaxIdemKeyBytes:
		return nil, fmt.Errorf("%w: it has %d bytes, at most %d may be", message.ErrIdemKey, len(s), message.MaxIdemKeyBytes)
	case !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl):
		return nil, fmt.Errorf("%w: it is UTF-8 without control characters", message.ErrIdemKey)
	case slices.Contains(unset[:], s):
		return nil, nil // Otherwise all such pushes would count as duplicates of the first.
	}
	return []byte(s), nil
}

// idemKeyAt derives the idempotency key of message n from the request's idempotency key, call, by
// appending "#n". It returns nil if call is nil.
func idemKeyAt(call []byte, n int) ([]byte, error) {
	if call == nil {
		return nil, nil
	}
	return checkIdemKey(string(strconv.AppendInt(append(bytes.Clone(call), '#'), int64(n), 10)))
}

// replay adds the Idempotent-Replayed header if the push was a duplicate.
func (p *reply) replay(r *message.Receipt) {
	if r.Duplicate {
		p.header = map[string]string{replayed: "true"}
	}
}
