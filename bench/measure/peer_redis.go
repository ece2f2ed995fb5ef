package measure

import (
	"bytes"
	"fmt"

	"gopush/internal/wire/resp"
)

// redis returns redis-server as a peer whose clients use SUBSCRIBE and PUBLISH in RESP2.
func redis() *peer {
	return redisServer("redis", redisSubscriber{}, redisPublisher{})
}

// redisStreams returns redis-server as a peer whose clients use XREAD and XADD in RESP2.
func redisStreams() *peer {
	return redisServer("redis streams", streamReader{}, streamWriter{})
}

// redisBoth returns redis-server as a peer that stores each message with XADD and delivers it with
// PUBLISH. This is faster than redisStreams, because subscribers need not ask for each message.
func redisBoth() *peer {
	p := redisServer("redis-both", redisSubscriber{}, transactionPublisher{})
	p.countStored = countStreams
	return p
}

func redisServer(label string, d subscriberCodec, b publisherCodec) *peer {
	return &peer{
		label:   label,
		program: "redis-server",
		config: `
bind 127.0.0.1
protected-mode no
port PORT
dir DIR
save ""
maxclients CONNECTIONS
loglevel warning
EXTRA
`,
		disk: `
appendonly yes
appendfsync always
`,
		subscriber: func(*Target) subscriberCodec { return d },
		publisher:  func(*Target) publisherCodec { return b },
	}
}

type redisSubscriber struct{}

func (redisSubscriber) hello(key string) []byte { return appendCommand(nil, 2, "SUBSCRIBE", key) }

// Prefixes of the replies that a subscriber receives. redisSubscribed is followed by three lines:
// the length of the key, the key, and the number of subscriptions.
const (
	redisMessage    = "*3\r\n$7\r\nmessage\r\n"
	redisSubscribed = "*3\r\n$9\r\nsubscribe\r\n"
)

func (redisSubscriber) next(buf []byte) (it item, n int, err error) {
	switch {
	case bytes.HasPrefix(buf, []byte(redisMessage)):
		return redisDelivery(buf)
	case bytes.HasPrefix(buf, []byte(redisSubscribed)):
		return item{kind: itemSubscribed}, linesEnd(buf, 6), nil
	case len(buf) >= len(redisSubscribed) || buf[0] == '-':
		return item{}, 0, fmt.Errorf("subscription refused with %.80q", buf)
	}
	return item{}, 0, nil
}

// redisDelivery parses a Pub/Sub message, which consists of redisMessage, the key and the payload.
func redisDelivery(buf []byte) (it item, n int, err error) {
	n = len(redisMessage)
	for range 2 {
		_, data, size, err := resp.ParseReply(buf[n:], maxMessage)
		if size == 0 || err != nil {
			return item{}, 0, err
		}
		it.payload, n = data, n+size
	}
	it.kind = itemMessage
	return it, n, nil
}

type redisPublisher struct{}

func (redisPublisher) hello() []byte { return nil }

func (redisPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, p := range batch {
		dst = resp.AppendBulk(appendCommand(dst, 3, "PUBLISH", p.key), p.payload)
	}
	return dst, len(batch)
}

func (redisPublisher) parseReply(buf []byte) (n int, isReply bool, err error) {
	n = linesEnd(buf, 1)
	if n > 0 && buf[0] != ':' {
		return 0, false, fmt.Errorf("push: %.80q", buf[:n])
	}
	return n, n > 0, nil
}

// transactionPublisher sends XADD and PUBLISH in one transaction.
type transactionPublisher struct{}

func (transactionPublisher) hello() []byte { return nil }

func (transactionPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for i := range batch {
		dst = appendCommand(dst, 1, "MULTI")
		dst, _ = streamWriter{}.appendPushes(dst, batch[i:i+1])
		dst, _ = redisPublisher{}.appendPushes(dst, batch[i:i+1])
		dst = appendCommand(dst, 1, "EXEC")
	}
	return dst, len(batch)
}

// parseReply treats the four replies of a transaction as one. They end with the length of the ID,
// the ID, and the number of subscribers.
func (transactionPublisher) parseReply(buf []byte) (n int, isReply bool, err error) {
	const start, lines = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$", 7
	if known := min(len(buf), len(start)); string(buf[:known]) != start[:known] {
		return 0, false, fmt.Errorf("push: %.200q", buf)
	}
	n = linesEnd(buf, lines)
	return n, n > 0, nil
}

// appendCommand appends a command of n elements, including its name. If args has fewer than n
// elements, the caller must append the rest.
func appendCommand(dst []byte, n int, args ...string) []byte {
	dst = resp.AppendArray(dst, n)
	for _, arg := range args {
		dst = resp.AppendBulk(dst, arg)
	}
	return dst
}

// linesEnd returns the length in bytes of the first n lines of buf, or 0 if they are incomplete.
func linesEnd(buf []byte, n int) (end int) {
	for range n {
		length := bytes.IndexByte(buf[end:], '\n')
		if length < 0 {
			return 0
		}
		end += length + 1
	}
	return end
}
