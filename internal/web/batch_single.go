package web

import (
	"bytes"
	"encoding/json"

	"gopush/internal/message"
)

// parseSingle is a shortcut for the batches that the client libraries send for most pushes:
//
//	{"messages":[{"key":"a","idempotency_key":"b","payload":…}]}
//
// Decoding them with reflection would take a quarter of the node's time for the push. If ok is
// true, parseJSON would have the same result, except for the field isCompact. Any other body is left
// to that function.
func parseSingle(body []byte) (b batch, ok bool) {
	rest, hasStart := bytes.CutPrefix(body, []byte(`{"messages":[{`))
	rest, hasEnd := bytes.CutSuffix(rest, []byte(`}]}`))
	if !hasStart || !hasEnd {
		return batch{}, false
	}
	b.Messages = make([]batchItem, 1)
	for item := &b.Messages[0]; ; {
		name, value, _ := bytes.Cut(rest, []byte(":"))
		if string(name) == `"payload"` { // The payload must be the last member.
			syntax := message.SyntaxOf(value)
			if syntax == message.NotJSON {
				return batch{}, false
			}
			item.Payload = bytes.Clone(bytes.TrimSpace(value))
			item.isCompact = syntax == message.CompactJSON
			return b, true
		}
		value, rest, _ = bytes.Cut(value, []byte(","))
		if !item.setMember(name, value) {
			return batch{}, false
		}
	}
}

// setMember sets one of the usual members, and reports whether it could.
func (m *batchItem) setMember(name, value []byte) bool {
	switch string(name) {
	case `"key"`:
		return setPlainString(&m.Key, value)
	case `"idempotency_key"`:
		return setPlainString(&m.IdemKey, value)
	case `"replace"`:
		return setPlainString(&m.Replace, value)
	case `"priority"`:
		return setPlainString(&m.Priority, value)
	case `"expire"`:
		return json.Unmarshal(value, &m.Expire) == nil
	case `"wake_after"`:
		return json.Unmarshal(value, &m.WakeAfter) == nil
	}
	return false
}

// setPlainString sets the field if value is a JSON string in ASCII without escapes, and reports
// whether it is.
func setPlainString(field **string, value []byte) bool {
	text, hasStart := bytes.CutPrefix(value, []byte(`"`))
	text, hasEnd := bytes.CutSuffix(text, []byte(`"`))
	isSpecial := func(c rune) bool { return c < ' ' || c > '~' || c == '"' || c == '\\' }
	if !hasStart || !hasEnd || bytes.ContainsFunc(text, isSpecial) {
		return false
	}
	*field = new(string(text))
	return true
}
