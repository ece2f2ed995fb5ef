package measure

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/wire"
)

func TestLatencyLeavesOutTheWaitForTheReader(t *testing.T) {
	t.Parallel()
	for _, protocol := range []Protocol{TCP, TLS} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			s, server := connectOneSubscriber(t, protocol)
			// The kernel turns its timestamps on in the background, so early data may have none.
			for began := time.Now(); s.subscribers[0].socket.arrival.IsZero(); {
				if time.Since(began) > time.Minute {
					t.Fatal("no data has a time of arrival")
				}
				reads := s.reads
				fmt.Fprint(server, wire.TextHeartbeat)
				pollUntil(t, s, func() bool { return s.reads > reads })
			}

			payload, sent := newPayload(MinPayload), s.now()
			stamp(payload, 0, 1, sent)
			text := fmt.Sprintf(`{"msg":%s,"mid":4,"gid":0}`, payload)
			fmt.Fprintf(server, "$%d\r\n%s\r\n", len(text), text)
			readable := []unix.PollFd{{Fd: int32(s.subscribers[0].fd), Events: unix.POLLIN}}
			for readable[0].Revents == 0 {
				unix.Poll(readable, -1)
			}
			beforeRead := s.now() - sent

			pollUntil(t, s, func() bool { return s.arrived == 1 })
			if n, got := s.latency.TotalCount(), time.Duration(s.latency.Min()); n != 1 || got > beforeRead {
				t.Errorf("recorded %d latencies of %v, want one of at most %v", n, got, beforeRead)
			}
		})
	}
}

// connectOneSubscriber returns a loop with one subscriber, and the server's end of its connection.
func connectOneSubscriber(t *testing.T, protocol Protocol) (*subscriberLoop, net.Conn) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer l.Close()
	s, err := newSubscriberLoop(plan{Subject: "gopush " + string(protocol), Servers: []string{l.Addr().String()}, Parts: 1})
	check(err)
	t.Cleanup(s.close)
	s.grow(1, 0)
	check(s.openDue())
	server, err := l.Accept()
	check(err)
	t.Cleanup(func() { server.Close() })
	if protocol.usesTLS() {
		dir := t.TempDir()
		check(WriteCertificate(dir))
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
		check(err)
		server = tls.Server(server, &tls.Config{Certificates: []tls.Certificate{pair}})
	}
	pollUntil(t, s, func() bool { return s.subscribers[0].hello == nil })
	fmt.Fprint(server, wire.TextHeartbeat)
	pollUntil(t, s, s.isComplete)
	return s, server
}

func pollUntil(t *testing.T, s *subscriberLoop, isMet func() bool) {
	t.Helper()
	for began := time.Now(); !isMet(); {
		if _, err := s.poll(time.Second); err != nil || time.Since(began) > time.Minute {
			t.Fatalf("the subscriber makes no progress: %v", err)
		}
	}
}
