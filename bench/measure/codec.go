package measure

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"gopush/internal/wire"
	"gopush/internal/wire/resp"
	"gopush/internal/wire/ws"
)

// heartbeat is the heartbeat interval that subscribers request, in seconds. They never send a
// heartbeat, because no run lasts that long.
const heartbeat = "600"

// maxMessage is the maximum size of a message in bytes.
const maxMessage = 2 << 20

// tcpSubscriber implements the subscriber protocol over TCP.
type tcpSubscriber struct{}

func (tcpSubscriber) hello(key string) []byte { return subCommand(key) }

func (tcpSubscriber) resume(key string, id int64) []byte {
	return subCommand(key, strconv.FormatInt(id, 10))
}

// subCommand encodes "sub KEY HEARTBEAT TOKEN VERSION", followed by any further arguments.
func subCommand(key string, more ...string) []byte {
	args := append([]string{"sub", key, heartbeat, "", "1"}, more...)
	return appendCommand(nil, len(args), args...)
}

func (tcpSubscriber) next(buf []byte) (it item, n int, err error) {
	kind, data, n, err := resp.ParseReply(buf, maxMessage)
	if n == 0 || err != nil {
		return item{}, 0, err
	}
	if kind != '$' {
		data = buf[:n]
	}
	it, err = parseSubscriberItem(data)
	return it, n, err
}

// parseSubscriberItem decodes a reply or message of the subscriber protocol, over TCP or WebSocket.
func parseSubscriberItem(text []byte) (item, error) {
	switch {
	case len(text) > 0 && text[0] == '{':
		payload, id, err := parseJSON(text)
		return item{kind: itemMessage, payload: payload, id: id}, err
	case string(text) == wire.TextHeartbeat:
		return item{kind: itemSubscribed}, nil
	// A gap notice is ignored, because the tally counts the missing messages anyway.
	case bytes.HasPrefix(text, []byte("+g ")):
		return item{}, nil
	}
	return item{}, fmt.Errorf("subscription refused with %.40q", text)
}

// webSocketSubscriber implements the subscriber protocol over WebSocket.
type webSocketSubscriber struct{ webSocket }

func newWebSocketSubscriber(host string) *webSocketSubscriber {
	return &webSocketSubscriber{newWebSocket(host)}
}

func (d *webSocketSubscriber) hello(key string) []byte { return d.subscribe(key, nil) }

func (d *webSocketSubscriber) resume(key string, id int64) []byte {
	return d.subscribe(key, url.Values{"mid": {strconv.FormatInt(id, 10)}})
}

func (d *webSocketSubscriber) subscribe(key string, more url.Values) []byte {
	query := url.Values{"key": {key}, "heartbeat": {heartbeat}, "ver": {"1"}}
	maps.Copy(query, more)
	return d.handshake("/sub?" + query.Encode())
}

func (d *webSocketSubscriber) next(buf []byte) (it item, n int, err error) {
	text, upgrade, n, err := d.parseText(buf)
	if n > 0 && !upgrade {
		it, err = parseSubscriberItem(text)
	}
	return it, n, err
}

// webSocket holds the handshake and framing that all WebSocket subscribers share.
type webSocket struct {
	host   string
	parser ws.Parser
}

func newWebSocket(host string) webSocket {
	return webSocket{host: host, parser: ws.Parser{MaxMessage: maxMessage, Client: true}}
}

// handshake returns the upgrade request for target. Sec-WebSocket-Key is constant, because a
// measurement does not check the server's answer to it.
func (d *webSocket) handshake(target string) []byte {
	lines := []string{
		"GET " + target + " HTTP/1.1",
		"Host: " + d.host,
		"Connection: Upgrade",
		"Upgrade: websocket",
		"Sec-WebSocket-Version: 13",
		"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
	}
	return []byte(strings.Join(lines, "\r\n") + "\r\n\r\n")
}

// parseText parses a text frame or the handshake response at the start of buf. For the response,
// upgrade is true. n is 0 if the input is incomplete.
func (d *webSocket) parseText(buf []byte) (text []byte, upgrade bool, n int, err error) {
	if buf[0] == 'H' { // the start of "HTTP"; no frame begins with this byte
		n, err = parseUpgrade(buf)
		return nil, true, n, err
	}
	msg, n, _, err := d.parser.Next(buf, nil, false)
	switch {
	case n == 0 || err != nil:
		return nil, false, 0, err
	case msg.Op == ws.Close:
		return nil, false, 0, fmt.Errorf("closed by the server with code %d, %q", msg.Code, msg.Reason)
	case msg.Op != ws.Text:
		return nil, false, 0, fmt.Errorf("a frame with opcode %d, or a fragment, where a text is due", msg.Op)
	}
	return msg.Payload, false, n, nil
}

// parseUpgrade parses the headers of the handshake response.
func parseUpgrade(buf []byte) (n int, err error) {
	if n, err = parseResponseHeaders(buf, "HTTP/1.1 101 "); err != nil {
		err = fmt.Errorf("WebSocket %w", err)
	}
	return n, err
}

// parseResponseHeaders returns the length of the headers of an HTTP response, or 0 if they are
// incomplete. It returns an error unless the response begins with the given status.
func parseResponseHeaders(buf []byte, status string) (n int, err error) {
	end := bytes.Index(buf, []byte("\r\n\r\n"))
	if end < 0 {
		return 0, nil
	}
	if !bytes.HasPrefix(buf, []byte(status)) {
		line, _, _ := bytes.Cut(buf, []byte("\r\n"))
		return 0, errors.New("refused with " + string(line))
	}
	return end + len("\r\n\r\n"), nil
}
