package measure

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
)

// gopush is a subject that consists of a single gopush node. Each run starts a new node in its own
// directory.
type gopush struct {
	binary   string
	protocol Protocol
	other    bool // binary is another version, to compare with
}

func (g *gopush) name() string {
	if g.other {
		return "other " + string(g.protocol)
	}
	return "gopush " + string(g.protocol)
}

func (*gopush) streamOf(key string) string { return "gopush:s{" + key + "}" }

func (g *gopush) start(ctx context.Context, opts serverOptions) (*process, error) {
	return startInTempDir("gopush-bench-", func(dir string) (*process, error) { return g.startIn(ctx, dir, opts) })
}

func (g *gopush) startIn(ctx context.Context, dir string, opts serverOptions) (_ *process, err error) {
	const free = "127.0.0.1:0"
	public := free
	if g.protocol.usesTLS() {
		if public, err = addCertificate(free, dir); err != nil {
			return nil, err
		}
	}
	level := "warn"
	if opts.store == InRedis {
		level = "error" // Hide the node's warning that Redis has no persistence.
	}
	args := []string{
		"serve", "--public", public, "--admin", free, "--ops", free,
		"--data", filepath.Join(dir, "data"), "--log-level", level,
	}
	args = append(args, opts.nodeFlags()...)
	args = append(args, g.protocol.userSettings()...)
	if g.protocol == Deltas {
		args = append(args, "--namespace", `[{"prefix":"`+deltaPrefix+`","deltas":true}]`)
	}
	p, err := start(ctx, "ops", g.binary, args...)
	if err == nil && g.protocol == Pusher {
		p.Admin = p.Public // Laravel uses one address for clients and triggers.
	}
	return p, err
}

func (g *gopush) subscriberCodec(t *Target) subscriberCodec {
	switch g.protocol {
	case WebSocket, WSS:
		return newWebSocketSubscriber(t.Public)
	case Events, Lines:
		return &httpStreamSubscriber{host: t.Public, events: g.protocol == Events}
	case Centrifuge, Presence, PresenceTLS, Deltas:
		return newCentrifugeFor(t.Public, g.protocol)
	case Pusher:
		return newPusherSubscriber(t.Public)
	case Redis:
		return redisSubscriber{}
	case Streams:
		return streamReader{}
	}
	return tcpSubscriber{}
}

func (g *gopush) publisherCodec(t *Target, expire int) publisherCodec {
	switch g.protocol {
	case Pusher:
		return &pusherPublisher{host: t.Admin, pusherSigner: newPusherSigner()}
	case Redis:
		return redisPublisher{}
	case Streams:
		return streamWriter{}
	}
	p := &httpPublisher{host: t.Admin, expire: strconv.Itoa(expire)}
	if g.protocol == Deltas {
		return &documentPublisher{publisherCodec: p}
	}
	return p
}

// httpPublisher pushes with the API in docs/reference/http.md. A single message goes to
// /v1/push/KEY, and a batch goes to /v1/push in one request.
type httpPublisher struct {
	httpReplyParser
	host   string
	expire string
	body   []byte // reused buffer for the request body
}

func (*httpPublisher) hello() []byte { return nil }

func (v *httpPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	if len(batch) == 1 {
		target := "/v1/push/" + batch[0].key + "?expire=" + v.expire
		return appendPost(dst, v.host, target, batch[0].payload), 1
	}
	v.body = append(v.body[:0], `{"messages":[`...)
	for i, p := range batch {
		if i > 0 {
			v.body = append(v.body, ',')
		}
		v.body = append(append(v.body, `{"key":"`...), p.key...)
		v.body = append(append(v.body, `","payload":`...), p.payload...)
		v.body = append(append(v.body, `,"expire":`...), v.expire...)
		v.body = append(v.body, '}')
	}
	v.body = append(v.body, `]}`...)
	return appendPost(dst, v.host, "/v1/push", v.body), 1
}

// appendPost appends an HTTP/1.1 POST request to dst.
func appendPost(dst []byte, host, target string, body []byte) []byte {
	dst = append(append(append(dst, "POST "...), target...), " HTTP/1.1\r\nHost: "...)
	dst = append(append(dst, host...), "\r\nContent-Length: "...)
	dst = strconv.AppendInt(dst, int64(len(body)), 10)
	return append(append(dst, "\r\n\r\n"...), body...)
}

// httpReplyParser parses HTTP/1.1 responses to pushes and checks them for errors. Each response
// must have a Content-Length.
type httpReplyParser struct{}

func (httpReplyParser) parseReply(buf []byte) (n int, isReply bool, err error) {
	head, _, found := bytes.Cut(buf, []byte("\r\n\r\n"))
	if !found {
		return 0, false, nil
	}
	size, err := contentLength(head)
	if err != nil {
		return 0, false, err
	}
	end := len(head) + len("\r\n\r\n") + size
	if len(buf) < end {
		return 0, false, nil
	}
	body := buf[end-size : end]
	if !bytes.HasPrefix(head, []byte("HTTP/1.1 2")) || hasFailedItem(body) {
		status, _, _ := bytes.Cut(head, []byte("\r\n"))
		return 0, false, fmt.Errorf("push: %s: %.300s", bytes.TrimPrefix(status, []byte("HTTP/1.1 ")), body)
	}
	return end, true, nil
}

// hasFailedItem reports whether body is the response to a batch in which an item failed.
func hasFailedItem(body []byte) bool { return bytes.Contains(body, []byte(`"error":`)) }

// contentLength returns the value of the Content-Length header, ignoring the case of its name.
func contentLength(head []byte) (int, error) {
	for line := range bytes.Lines(head) {
		name, value, found := bytes.Cut(line, []byte(":"))
		if found && bytes.EqualFold(name, []byte("Content-Length")) {
			return strconv.Atoi(string(bytes.TrimSpace(value)))
		}
	}
	return 0, fmt.Errorf("push: an answer without Content-Length: %.300q", head)
}
