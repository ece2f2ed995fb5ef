package measure

import (
	"bytes"
	"fmt"
	"strconv"
)

// nats returns nats-server as a peer, with its line protocol and without JetStream.
func nats() *peer {
	return &peer{
		label:   "nats",
		program: "nats-server",
		args:    []string{"-c"},
		// The clients do not answer pings. A measurement ends before the second ping.
		config: `
listen: "127.0.0.1:PORT"
ping_interval: "1h"
`,
		subscriber: func(*Target) subscriberCodec { return natsSubscriber{} },
		publisher:  func(*Target) publisherCodec { return natsPublisher{} },
	}
}

const natsConnect = `CONNECT {"verbose":false,"pedantic":false,"protocol":1}` + "\r\n"

type natsSubscriber struct{}

// hello subscribes and sends a PING. The PONG confirms that the subscription is active.
func (natsSubscriber) hello(key string) []byte {
	return []byte(natsConnect + "SUB " + key + " 1\r\nPING\r\n")
}

func (natsSubscriber) next(buf []byte) (it item, n int, err error) {
	n = linesEnd(buf, 1)
	if n == 0 {
		return item{}, 0, nil
	}
	line := bytes.TrimRight(buf[:n], "\r\n")
	word, _, _ := bytes.Cut(line, []byte(" "))
	switch string(word) {
	case "INFO", "PING":
		return item{}, n, nil
	case "PONG":
		return item{kind: itemSubscribed}, n, nil
	case "MSG":
		return natsDelivery(buf, line, n)
	}
	return item{}, 0, fmt.Errorf("subscription refused with %.80q", line)
}

// natsDelivery parses a message. line is its header, "MSG KEY 1 SIZE", and the payload starts at
// buf[at].
func natsDelivery(buf, line []byte, at int) (it item, n int, err error) {
	size, err := strconv.Atoi(string(line[bytes.LastIndexByte(line, ' ')+1:]))
	if err != nil {
		return item{}, 0, fmt.Errorf("message with the head %.80q: %w", line, err)
	}
	end := at + size
	n = end + len("\r\n")
	if len(buf) < n {
		return item{}, 0, nil
	}
	return item{kind: itemMessage, payload: buf[at:end]}, n, nil
}

type natsPublisher struct{}

func (natsPublisher) hello() []byte { return []byte(natsConnect) }

// appendPushes expects no replies, because NATS does not acknowledge PUB.
func (natsPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, p := range batch {
		dst = append(append(append(dst, "PUB "...), p.key...), ' ')
		dst = append(strconv.AppendInt(dst, int64(len(p.payload)), 10), "\r\n"...)
		dst = append(append(dst, p.payload...), "\r\n"...)
	}
	return dst, 0
}

func (natsPublisher) parseReply([]byte) (n int, isReply bool, err error) { return 0, false, nil }
