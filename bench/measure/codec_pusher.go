package measure

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"strconv"
	"time"

	"gopush/internal/wire/ws"
)

// The app that the measurements of the Pusher protocol use. A server that is started by hand must
// have the same app. Each key of a measurement is a private channel.
const (
	pusherID     = "1"
	pusherKey    = "bench"
	pusherSecret = "not-secret-only-for-benchmarks"
	pusherApps   = `[{"id":"` + pusherID + `","key":"` + pusherKey + `","secret":"` + pusherSecret + `"}]`
	pusherPrefix = "private-"
)

// pusherSigner signs with the secret of the app.
type pusherSigner struct{ mac hash.Hash }

func newPusherSigner() pusherSigner { return pusherSigner{hmac.New(sha256.New, []byte(pusherSecret))} }

func (s pusherSigner) sign(text string) string {
	s.mac.Reset()
	s.mac.Write([]byte(text))
	return hex.EncodeToString(s.mac.Sum(nil))
}

// pusherSubscriber is a client of the Pusher protocol.
type pusherSubscriber struct {
	webSocket
	pusherSigner
	// These fields come from the last item. The caller answers an item before it parses the next
	// one.
	socketID string
	answer   []byte // the answer to a ping
}

func newPusherSubscriber(host string) *pusherSubscriber {
	return &pusherSubscriber{webSocket: newWebSocket(host), pusherSigner: newPusherSigner()}
}

func (d *pusherSubscriber) open() []byte { return d.handshake("/app/" + pusherKey + "?protocol=7") }

func (d *pusherSubscriber) hello(key string) []byte {
	channel := pusherPrefix + key
	const format = `{"event":"pusher:subscribe","data":{"channel":"%s","auth":"%s:%s"}}`
	return maskedFrame(ws.Text, fmt.Appendf(nil, format, channel, pusherKey, d.sign(d.socketID+":"+channel)))
}

func (d *pusherSubscriber) pong() []byte { return d.answer }

func maskedFrame(op ws.Op, payload []byte) []byte {
	return ws.AppendMasked(nil, op, false, [4]byte{}, payload)
}

func (d *pusherSubscriber) next(buf []byte) (it item, n int, err error) {
	if ws.Op(buf[0]&0x0f) == ws.Ping {
		ping, n, _, err := d.parser.Next(buf, nil, false)
		d.answer = maskedFrame(ws.Pong, ping.Payload)
		return item{kind: itemPing}, n, err
	}
	text, upgrade, n, err := d.parseText(buf)
	if n == 0 || upgrade || err != nil {
		return item{}, n, err
	}
	switch event := quotedAfter(text, `"event":`); string(event) {
	case `"bench"`:
		it = item{kind: itemMessage, payload: quotedAfter(text, `"data":`)}
	case `"pusher:connection_established"`:
		it.kind, d.socketID = itemOpened, string(bytes.Trim(quotedAfter(text, `\"socket_id\":\`), `\"`))
	case `"pusher_internal:subscription_succeeded"`:
		it.kind = itemSubscribed
	case `"pusher:ping"`:
		it.kind, d.answer = itemPing, maskedFrame(ws.Text, []byte(`{"event":"pusher:pong","data":{}}`))
	default:
		err = fmt.Errorf("unexpected event %.300s", text)
	}
	return it, n, err
}

// quotedAfter returns the string that follows the first occurrence of label in text, with its
// quotes. It does not know escapes, and returns nil if there is no such string.
func quotedAfter(text []byte, label string) []byte {
	_, rest, _ := bytes.Cut(text, []byte(label))
	if len(rest) < 2 || rest[0] != '"' {
		return nil
	}
	if end := bytes.IndexByte(rest[1:], '"'); end >= 0 {
		return rest[:end+2]
	}
	return nil
}

// pusherPublisher sends one signed trigger for each message, as Pusher's libraries do.
type pusherPublisher struct {
	httpReplyParser
	pusherSigner
	host string
	body []byte // reused buffer for the request body
}

func (*pusherPublisher) hello() []byte { return nil }

func (p *pusherPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	const path = "/apps/" + pusherID + "/events"
	now := strconv.FormatInt(time.Now().Unix(), 10)
	for _, m := range batch {
		p.body = append(append(p.body[:0], `{"name":"bench","channels":["`+pusherPrefix...), m.key...)
		p.body = append(append(append(p.body, `"],"data":`...), m.payload...), '}')
		sum := md5.Sum(p.body)
		query := "auth_key=" + pusherKey + "&auth_timestamp=" + now + "&auth_version=1.0&body_md5=" + hex.EncodeToString(sum[:])
		target := path + "?" + query + "&auth_signature=" + p.sign("POST\n"+path+"\n"+query)
		dst = appendPost(dst, p.host+"\r\nContent-Type: application/json", target, p.body)
	}
	return dst, len(batch)
}
