package centrifuge

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"

	"gopush/internal/actions"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

var (
	errAckMode = errors.New(`"ack" is "auto" or "manual"`)
	errNoPongs = errors.New(`this connection sends no pongs; put "device" or "ack":"auto" into the data of the client, too`)
)

// The members "device" and "ack" of "data" in a connect or subscribe command are options that the
// node itself reads. The options of connect are the defaults for all subscriptions.

// parseDevice returns the given defaults, with the options in data applied. The data is also meant
// for the application's hooks. So it need not be JSON, and members whose values are not strings are
// ignored.
func parseDevice(data []byte, defaults actions.Device) (actions.Device, error) {
	var members map[string]json.RawMessage
	if len(data) == 0 || json.Unmarshal(data, &members) != nil {
		return defaults, nil
	}
	o := defaults
	if name, ok := stringOf(members["device"]); ok {
		if err := message.CheckDevice(name); err != nil {
			return defaults, err
		}
		o.Name = name
	}
	switch mode, ok := stringOf(members["ack"]); {
	case !ok:
	case mode == "auto":
		o.Ack = actions.AckAuto
	case mode == "manual":
		o.Ack = actions.AckManual
	default:
		return defaults, errAckMode
	}
	return o, nil
}

// logIgnoredOptions logs the members of data that parseDevice ignores. They may be mistakes,
// but cannot be refused, because an application may mean them for its hooks. The key is empty for
// the data of a connect command.
func (p *Protocol) logIgnoredOptions(data []byte, key string) {
	if len(data) == 0 || !p.cfg.Log.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal(data, &members) // Data that is not an object has no members.
	for _, name := range []string{"device", "ack"} {
		if _, isString := stringOf(members[name]); !isString && members[name] != nil {
			p.cfg.Log.Debug("a member of the client's data is ignored, because it is not a string", "member", name, "key", key)
		}
	}
}

// stringOf decodes a JSON value if it is a string. Invalid UTF-8 is kept, so that callers can
// refuse it. Otherwise different names would be decoded to the same text.
func stringOf(value json.RawMessage) (text string, ok bool) {
	if len(value) == 0 || value[0] != '"' {
		return "", false
	}
	if raw := string(value); strings.ToValidUTF8(raw, "") != raw {
		return raw, true
	}
	return text, json.Unmarshal(value, &text) == nil
}

var _ gateway.ReadNotifying = (*Protocol)(nil)

// AppendRead implements gateway.ReadNotifying. The SDKs pass the data of this push to the handler
// of the event "message", and ignore it if there is none.
func (*Protocol) AppendRead(s gateway.Session, dst []byte, marker *message.ReadMarker) []byte {
	return s.State().(*client).format.appendReply(dst, &reply{Push: &push{Message: &messagePush{marker.AppendJSON(nil)}}})
}
