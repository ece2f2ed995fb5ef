package measure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// jetStreamConfig defines the one stream that stores the subjects "in.KEY". It republishes each
// stored message as "out.KEY", so that subscribers need no consumers, which would cost more.
const jetStreamConfig = `{"name":"all","subjects":["in.*"],"storage":"file","republish":{"src":"in.*","dest":"out.{{wildcard(1)}}"}}`

// jetStream returns nats-server as a peer that stores messages in files. By default it syncs them
// every two minutes, and with the store Disk before each acknowledgement.
func jetStream() *peer {
	p := nats()
	p.label = "jetstream"
	p.config += "store_dir: \"DIR\"\njetstream: enabled\n"
	p.disk = "jetstream { sync_interval: always }\n" // This replaces the line above.
	p.subscriber = func(*Target) subscriberCodec { return jetStreamSubscriber{} }
	p.publisher = func(*Target) publisherCodec { return jetStreamPublisher{inbox: clientName()} }
	p.setUp = func(address string) error {
		_, err := askJetStream(address, "STREAM.CREATE.all", jetStreamConfig)
		return err
	}
	p.countStored = func(address string, keys []stream) (Tally, error) {
		var all stream
		for _, key := range keys {
			all.messages += key.messages
		}
		stored, err := askJetStream(address, "STREAM.INFO.all", "")
		return all.compare(stored), err
	}
	return p
}

// askJetStream makes a request about a stream, and returns the number of its messages.
func askJetStream(address, subject, body string) (messages int, err error) {
	codec := jetStreamPublisher{inbox: clientName()}
	conn, err := newPublisher(address, codec, 1)
	if err != nil {
		return 0, err
	}
	defer conn.close()

	var reply []byte
	request := codec.appendRequest(nil, "$JS.API.", subject, []byte(body))
	for reply == nil {
		err := conn.call(request, func(buf []byte) (n int, err error) {
			reply, n, err = parseJetStreamReply(buf)
			return n, err
		})
		if err != nil {
			return 0, fmt.Errorf("%s: %w", subject, err)
		}
		request = nil
	}

	var info struct{ State struct{ Messages int } }
	err = json.Unmarshal(reply, &info)
	return info.State.Messages, err
}

// parseJetStreamReply parses one item at the start of buf. reply is nil unless it is a reply.
func parseJetStreamReply(buf []byte) (reply []byte, n int, err error) {
	it, n, err := natsSubscriber{}.next(buf)
	if bytes.Contains(it.payload, []byte(`"error"`)) {
		return nil, 0, fmt.Errorf("refused with %.200q", it.payload)
	}
	return it.payload, n, err
}

type jetStreamSubscriber struct{ natsSubscriber }

func (s jetStreamSubscriber) hello(key string) []byte { return s.natsSubscriber.hello("out." + key) }

// jetStreamPublisher receives an acknowledgement for each message in its inbox.
type jetStreamPublisher struct{ inbox string }

func (p jetStreamPublisher) hello() []byte { return []byte(natsConnect + "SUB " + p.inbox + " 1\r\n") }

func (p jetStreamPublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, m := range batch {
		dst = p.appendRequest(dst, "in.", m.key, m.payload)
	}
	return dst, len(batch)
}

// appendRequest appends a message for the subject prefix+name.
func (p jetStreamPublisher) appendRequest(dst []byte, prefix, name string, body []byte) []byte {
	for _, part := range []string{"PUB ", prefix, name, " ", p.inbox, " "} {
		dst = append(dst, part...)
	}
	dst = append(strconv.AppendInt(dst, int64(len(body)), 10), "\r\n"...)
	return append(append(dst, body...), "\r\n"...)
}

func (jetStreamPublisher) parseReply(buf []byte) (n int, isReply bool, err error) {
	reply, n, err := parseJetStreamReply(buf)
	return n, reply != nil, err
}
