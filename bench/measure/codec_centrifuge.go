package measure

import (
	"bytes"
	"fmt"
	"strconv"

	"gopush/internal/wire/ws"
)

// centrifuge is a client of the Centrifuge protocol, in JSON over WebSocket. See
// docs/reference/centrifuge.md for the parts that gopush supports.
type centrifuge struct {
	webSocket
	items   []item // scratch space for the items of one frame
	options string // further members of the subscribe command, each after a comma
	// If hasUsers is set, the caller sets the token of a connection before it calls hello or resume.
	hasUsers  bool
	token     string
	hasDeltas bool
}

func newCentrifuge(host string) *centrifuge {
	return &centrifuge{webSocket: newWebSocket(host)}
}

// newCentrifugeFor returns a client for one of the protocols that are based on Centrifuge.
func newCentrifugeFor(host string, p Protocol) *centrifuge {
	if p.HasUsers() {
		return newUserClient(host)
	}
	d := newCentrifuge(host)
	d.hasDeltas = p == Deltas
	if d.hasDeltas {
		d.options = `,"delta":"fossil"`
	}
	return d
}

func (d *centrifuge) open() []byte { return d.handshake("/connection/websocket") }

func (d *centrifuge) hello(key string) []byte { return d.subscribe(key, "") }

func (d *centrifuge) resume(key string, id int64) []byte {
	return d.subscribe(key, `,"recover":true,"offset":`+strconv.FormatInt(id, 10))
}

func (d *centrifuge) subscribe(key, more string) []byte {
	connect := `{"id":1,"connect":{}}`
	if d.hasUsers {
		connect = `{"id":1,"connect":{"token":"` + d.token + `"}}`
	}
	return d.frame(connect + "\n" + `{"id":2,"subscribe":{"channel":"` + key + `"` + d.options + more + `}}`)
}

func (d *centrifuge) pong() []byte { return d.frame("{}") }

// frame puts text into a WebSocket frame. The mask is zero: masking only protects proxies, and a
// measurement uses none.
func (*centrifuge) frame(text string) []byte {
	return ws.AppendMasked(nil, ws.Text, false, [4]byte{}, []byte(text))
}

// next returns the first item of a frame. Any further items are in the field item.more, and are
// valid until the next call.
func (d *centrifuge) next(buf []byte) (it item, n int, err error) {
	text, upgrade, n, err := d.parseText(buf)
	switch {
	case n == 0 || err != nil:
		return item{}, 0, err
	case upgrade:
		return item{kind: itemOpened}, n, nil
	}
	d.items = d.items[:0]
	for len(text) > 0 {
		var line []byte
		line, text, _ = bytes.Cut(text, []byte("\n"))
		if err := d.parseLine(line); err != nil {
			return item{}, 0, err
		}
	}
	if len(d.items) > 0 {
		it = d.items[0]
		it.more = d.items[1:]
	}
	return it, n, nil
}

// parseLine parses a message, a ping, or the reply to a command.
func (d *centrifuge) parseLine(line []byte) error {
	const push, connected, ready = `{"push":{"channel":"`, `{"id":1,"connect":{`, `{"id":2,"subscribe":{`
	if d.hasDeltas {
		if isParsed, err := d.parseDeltaLine(line); isParsed || err != nil {
			return err
		}
	}
	switch {
	case bytes.HasPrefix(line, []byte(push)):
		_, body, _ := bytes.Cut(line, []byte(`","`))
		publication, found := bytes.CutPrefix(body, []byte(`pub":`))
		if !found {
			return fmt.Errorf("%w: %.200q", errMessage, line)
		}
		_, err := d.parsePublication(publication)
		return err
	case string(line) == "{}":
		d.items = append(d.items, item{kind: itemPing})
	case bytes.HasPrefix(line, []byte(connected)):
	case bytes.HasPrefix(line, []byte(ready)):
		d.items = append(d.items, item{kind: itemSubscribed})
		return d.parseRecovered(line)
	default:
		return fmt.Errorf("subscription refused with %.200q", line)
	}
	return nil
}

// parseRecovered parses the recovered messages in a subscribe reply, if there are any. gopush sends
// them after the reply instead.
func (d *centrifuge) parseRecovered(reply []byte) (err error) {
	_, rest, more := bytes.Cut(reply, []byte(`"publications":[`))
	for more && err == nil {
		rest, err = d.parsePublication(rest)
		if err == nil {
			rest, more = bytes.CutPrefix(rest, []byte(","))
		}
	}
	return err
}

// parsePublication parses {"data":"PAYLOAD","offset":ID} at the start of text. The object may have
// more fields, and an unstored message may lack the offset.
func (d *centrifuge) parsePublication(text []byte) (rest []byte, err error) {
	data, found := bytes.CutPrefix(text, []byte(`{"data":"`))
	quote := bytes.IndexByte(data, '"')
	if !found || quote < 0 {
		return nil, fmt.Errorf("%w: %.200q", errMessage, text)
	}
	payload := text[len(text)-len(data)-1:][:quote+2]
	fields, rest, found := bytes.Cut(data[quote+1:], []byte("}"))
	if bytes.Contains(fields, []byte(`"tags":{`)) {
		_, rest, found = bytes.Cut(rest, []byte("}")) // The first brace has only closed the tags.
	}
	it := item{kind: itemMessage, payload: payload}
	if number, ok := bytes.CutPrefix(fields, []byte(`,"offset":`)); ok {
		number, _, _ = bytes.Cut(number, []byte(","))
		it.id, ok = parseDigits(number)
		found = found && ok
	}
	if !found {
		return nil, fmt.Errorf("%w: %.200q", errMessage, text)
	}
	d.items = append(d.items, it)
	return rest, nil
}
