package web

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// batch is the body of POST /v1/push, which pushes many messages or to many keys in one call.
type batch struct {
	Messages []batchItem `json:"messages"`
}

type batchItem struct {
	Key     *string         `json:"key"` // exactly one of Key and Keys is required
	Keys    []string        `json:"keys"`
	Payload json.RawMessage `json:"payload"` // exactly one of Payload, Text and Base64 is required
	Text    *string         `json:"text"`
	Base64  *string         `json:"base64"`
	Expire  *uint32         `json:"expire"`          // seconds; defaults to default_expire
	IdemKey *string         `json:"idempotency_key"` // defaults to one derived from the request's

	err error // the error from parsing this item
}

// readBatch returns one push for each message and key, in order. It refuses the whole request,
// before anything is pushed, if the request itself is invalid or if none of its items is valid.
func (l *listener) readBatch(w http.ResponseWriter, r *http.Request) ([]message.Push, badItems, error) {
	if _, err := ParseQuery(r); err != nil {
		return nil, nil, err
	}
	if err := plain(r); err != nil {
		return nil, nil, err
	}
	idemKey, err := idemKeyOf(r)
	if err != nil {
		return nil, nil, err
	}
	s := l.cfg.Settings()
	body, err := readText(w, r, "the most of one call", s.batchBytes())
	if err != nil {
		return nil, nil, err
	}
	return parseBatch(body, s.DefaultExpire, idemKey)
}

func (l *listener) plainBatch(_ []byte, r *http1.Request) []message.Push {
	idemKey, ok := plainIdemKey(r)
	if len(r.Query) > 0 || !ok || !isPlainText(r) {
		return nil
	}
	pushes, bad, err := parseBatch(r.Body, l.cfg.Settings().DefaultExpire, idemKey)
	if err != nil || len(bad) > 0 {
		return nil // readBatch parses the request again and reports the error.
	}
	return pushes
}

// parseBatch parses body, which must be UTF-8, and does not retain it. idemKey is the request's
// idempotency key, or nil.
func parseBatch(body []byte, defaultExpire time.Duration, idemKey []byte) ([]message.Push, badItems, error) {
	var b batch
	if parseJSON(body, &b) != nil {
		var err error
		if b, err = parseEach(body); err != nil {
			return nil, nil, err
		}
	}
	return b.pushes(defaultExpire, idemKey)
}

// parseEach parses the messages of a batch one by one, so that an invalid message affects only its
// own item.
func parseEach(body []byte) (b batch, err error) {
	var raw struct {
		Messages []json.RawMessage `json:"messages"`
	}
	if err := parseJSON(body, &raw); err != nil {
		return b, errBody(`%v; a batch is {"messages":[{"key":"a","payload":1}]}`, err)
	}
	b.Messages = make([]batchItem, len(raw.Messages))
	for i := range raw.Messages {
		b.Messages[i].err = parseJSON(raw.Messages[i], &b.Messages[i])
	}
	return b, nil
}

// answerBatch appends one result for each push, in order: {"results":[{"key":K,…},…]}.
func (l *listener) answerBatch(dst []byte, route string, pushes []message.Push, receipts []message.Receipt) ([]byte, reply) {
	dst = append(dst, `{"results":[`...)
	for i := range receipts {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = l.appendResult(dst, route, pushes[i].Key, &receipts[i])
	}
	return append(dst, "]}"...), reply{status: http.StatusOK, contentType: jsonV1}
}

// appendResult appends the result or the error of one push.
func (l *listener) appendResult(dst []byte, route, key string, r *message.Receipt) []byte {
	dst = append(dst, `{"key":`...)
	dst = append(appendText(dst, key), ',')
	if r.Err == nil {
		dst = appendPushed(dst, r)
	} else {
		dst = append(dst, `"error":`...)
		dst = append(dst, encode(l.note(route, r.Err), "")...)
	}
	return append(dst, '}')
}

// appendText appends s as a JSON string, as encode does.
func appendText(dst []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return append(dst, encode(s, "")...)
		}
	}
	dst = append(dst, '"')
	dst = append(dst, s...)
	return append(dst, '"')
}

// pushes returns a push for each message and key, in order.
func (b *batch) pushes(defaultExpire time.Duration, idemKey []byte) (pushes []message.Push, bad badItems, err error) {
	for i := range b.Messages {
		item := &b.Messages[i]
		p, keys, itemErr := item.push(defaultExpire, idemKey, i)
		if len(pushes)+len(keys) > MaxBatchItems {
			return nil, nil, errBody("more than %d messages times keys; send several calls", MaxBatchItems)
		}
		for _, key := range keys {
			p.Key = key
			if keyErr := cmp.Or(itemErr, checkSent(key)); keyErr != nil {
				if bad == nil {
					bad = badItems{}
				}
				bad[len(pushes)] = itemError(i, keyErr)
			}
			pushes = append(pushes, p)
		}
	}
	switch {
	case pushes == nil:
		return nil, nil, errBody("messages is empty or missing")
	case len(bad) == len(pushes):
		return nil, nil, bad[0]
	}
	return pushes, bad, nil
}

// itemError prefixes err with the index n of its message.
func itemError(n int, err error) error {
	p, ok := errors.AsType[*Error](err)
	if !ok {
		return fmt.Errorf("messages[%d]: %w", n, err)
	}
	numbered := *p
	numbered.Message = fmt.Sprintf("messages[%d]: %s", n, p.Message)
	return &numbered
}

// push returns the push for m and the keys to send it to. n is the index of m in the request. Even
// with an error, keys has at least one element, so that the response has a result for m.
func (m *batchItem) push(defaultExpire time.Duration, idemKey []byte, n int) (p message.Push, keys []string, err error) {
	keys, keyErr := m.keys()
	payload, payloadErr := m.payload()
	own, idemErr := m.idemKey(idemKey, n)
	p = message.Push{Payload: payload, Text: m.Base64 == nil, Expire: m.expire(defaultExpire), IdemKey: own}
	return p, keys, cmp.Or(m.err, payloadErr, keyErr, idemErr)
}

var errNoKeyGiven = fmt.Errorf("%w: it is empty", message.ErrKey)

// checkSent refuses keys that must be a mistake: empty ones, and ones that begin with a byte-order
// mark.
func checkSent(key string) error {
	if key == "" {
		return errNoKeyGiven
	}
	return checkMark(key)
}

// payload returns the item's payload: the JSON value as it was sent, the text, or the decoded
// base64.
func (m *batchItem) payload() ([]byte, error) {
	switch {
	case m.Payload != nil && m.Text == nil && m.Base64 == nil:
		return m.Payload, nil
	case m.Text != nil && m.Payload == nil && m.Base64 == nil:
		return []byte(*m.Text), nil
	case m.Base64 == nil || m.Payload != nil || m.Text != nil:
		return nil, errBody("give exactly one of payload, text and base64")
	}
	payload, err := base64.StdEncoding.Strict().DecodeString(*m.Base64)
	if err != nil {
		return nil, errBody("base64 is not standard base64 with padding")
	}
	return payload, nil
}

// keys returns the keys of m. With an error, it returns a single element: the value of the field
// key, or "".
func (m *batchItem) keys() ([]string, error) {
	key := ""
	if m.Key != nil {
		key = *m.Key
	}
	switch {
	case len(m.Keys) == 0 && m.Key != nil:
		return []string{key}, nil
	case len(m.Keys) == 0, key != "":
		return []string{key}, errBody("give exactly one of key and keys")
	}
	return m.Keys, nil
}

// idemKey returns the item's idempotency key, or nil. An item without its own derives one from
// call, the request's idempotency key, and from its index n.
func (m *batchItem) idemKey(call []byte, n int) ([]byte, error) {
	if m.IdemKey == nil {
		return idemKeyAt(call, n)
	}
	return checkIdemKey(*m.IdemKey)
}

func (m *batchItem) expire(absent time.Duration) time.Duration {
	if m.Expire == nil {
		return absent
	}
	return time.Duration(*m.Expire) * time.Second
}
