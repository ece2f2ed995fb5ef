//go:build linux

package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"gopush/bench/measure"
)

// These are the first bytes of packets; see MQTT 3.1.1, section 2.2.
const (
	mqttConnect     = 0x10
	mqttPublish     = 0x30
	mqttPublishQoS1 = 0x32
	mqttAck         = 0x40
	mqttSubscribe   = 0x82
	mqttPing        = 0xc0
)

// startMosquitto starts the MQTT broker. The clients have persistent sessions, and messages to
// inboxes have QoS 1, so that both the broker and the subscribers acknowledge them.
//
// With "persistence", Mosquitto saves its memory to a file every 30 minutes, and when it stops.
func (r *rig) startMosquitto(s *subject) {
	server := r.startRival("mosquitto", measure.Setup{Certificates: r.dir, Extra: []string{"set_tcp_nodelay true", "persistence true"}})
	s.pid = server.PID
	conn, err := net.Dial("tcp", server.Admin)
	if !r.check(err) {
		return
	}
	r.cleanups = append(r.cleanups, func() { conn.Close() })

	_, err = conn.Write(mqttLogin("publisher", false))
	r.check(err)
	acks := make(chan struct{}, r.inFlight)
	go readMQTTAcks(conn, acks)

	var lastID atomic.Uint32
	s.connect = func(s *subscriber) error { return s.connectMQTT(server.Secure) }
	s.publish = func(key string) error {
		if strings.HasPrefix(key, livePrefix) {
			_, err := conn.Write(mqttPacket(mqttPublish, mqttTopic(key)+payload))
			return err
		}

		id := binary.BigEndian.AppendUint16(nil, uint16(1+lastID.Add(1)%0xffff))
		if _, err := conn.Write(mqttPacket(mqttPublishQoS1, mqttTopic(key)+string(id)+payload)); err != nil {
			return err
		}
		return r.awaitAck(s.name, acks)
	}
}

// readMQTTAcks sends a value for each acknowledgement that a publisher gets, until conn is closed.
func readMQTTAcks(conn net.Conn, acks chan<- struct{}) {
	in := bufio.NewReader(conn)
	for {
		kind, _, err := readMQTTPacket(in)
		if err != nil {
			return
		}
		if kind == mqttAck {
			acks <- struct{}{}
		}
	}
}

func readMQTTPacket(in *bufio.Reader) (kind byte, body []byte, err error) {
	if kind, err = in.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, nil, err
	}
	body = make([]byte, size)
	_, err = io.ReadFull(in, body)
	return kind, body, err
}

func mqttPacket(kind byte, body string) []byte {
	return append(binary.AppendUvarint([]byte{kind}, uint64(len(body))), body...)
}

func mqttString(s string) string {
	return string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s
}

// mqttTopic encodes a key without the character "#", which is a wildcard in MQTT.
func mqttTopic(key string) string { return mqttString(strings.ReplaceAll(key, "#", "")) }

// mqttLogin asks for version 3.1.1 and the longest keep-alive time.
func mqttLogin(name string, isPersistent bool) []byte {
	flags := "\x02" // a clean session
	if isPersistent {
		flags = "\x00"
	}
	return mqttPacket(mqttConnect, mqttString("MQTT")+"\x04"+flags+"\xff\xff"+mqttString(name))
}

func (s *subscriber) connectMQTT(address string) error {
	dialer := newDialer()
	dialer.Timeout = sdkTimeout
	conn, err := tls.DialWithDialer(dialer, "tcp", address, s.rig.clientTLS())
	if err != nil {
		return err
	}

	in := bufio.NewReaderSize(conn, 256)
	read := func() error {
		kind, body, err := readMQTTPacket(in)
		if err == nil && kind == mqttPublishQoS1 {
			id := body[2+binary.BigEndian.Uint16(body):][:2] // The ID follows the topic.
			_, err = conn.Write(mqttPacket(mqttAck, string(id)))
		}
		if err == nil && kind&0xf0 == mqttPublish {
			s.onMessage()
		}
		return err
	}

	const qos = "\x01"
	topics := "\x00\x01" // The list of topics begins with the ID of the packet.
	for _, key := range s.keys {
		topics += mqttTopic(key) + qos
	}
	defer time.AfterFunc(time.Minute, func() { conn.Close() }).Stop()
	_, err = conn.Write(append(mqttLogin(s.user, true), mqttPacket(mqttSubscribe, topics)...))
	for unanswered := 2; err == nil && unanswered > 0; unanswered-- {
		err = read()
	}

	s.keepReading(read, conn.Close)
	sendMQTTHeartbeats(conn)
	return err
}

// sendMQTTHeartbeats pings as often as the other servers do, until conn is closed.
func sendMQTTHeartbeats(conn *tls.Conn) {
	time.AfterFunc(heartbeatInterval, func() {
		if _, err := conn.Write(mqttPacket(mqttPing, "")); err == nil {
			sendMQTTHeartbeats(conn)
		}
	})
}
