package measure

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

func TestCountInRedisFindsEachLostAndDuplicatedMessage(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "redis-server")
	store, err := startSharedStore(t.Context(), InRedis, time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	defer store.close()
	conn, err := newPublisher(store.address, streamWriter{}, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.close()
	var pushes []push
	var want []stream
	for i := range 1200 { // more than one batch of XLEN commands
		pushes = append(pushes, push{key: keyName(i), payload: []byte("m")})
		want = append(want, stream{name: keyName(i), messages: 1})
	}
	// The total stays right, but one key lacks a message and another has one too many.
	pushes[1100].key = keyName(3)
	if err := conn.push(pushes); err != nil {
		t.Fatal(err)
	}
	got, err := countStreams(store.Public, want)
	if want := (Tally{Received: 1200, Lost: 1, Duplicated: 1}); got != want || err != nil {
		t.Errorf("count() = %+v, %v, want %+v", got, err, want)
	}
}

// connectThroughProxy returns a proxy and both ends of a connection through it.
func connectThroughProxy(t *testing.T, delay time.Duration) (p *delayProxy, client, server net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if p, err = startDelayProxy(listener.Addr().String(), delay); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	if client, err = net.Dial("tcp", p.listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return p, client, server
}

func TestDelayProxyHoldsAndForwardsEverythingInOrder(t *testing.T) {
	t.Parallel()
	const delay = 5 * time.Millisecond
	p, client, server := connectThroughProxy(t, delay)
	sent := make([]byte, 4<<20)
	rand.Read(sent)
	go io.Copy(server, server)
	go client.Write(sent)
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("the echo differs from what was sent (error: %v)", err)
	}
	if held := p.meanDelay(); held < delay {
		t.Errorf("meanDelay() = %v, want at least %v", held, delay)
	}
}

func TestDelayProxyStopsWhileItHoldsARequest(t *testing.T) {
	t.Parallel()
	p, client, server := connectThroughProxy(t, time.Hour)
	client.Write([]byte("request"))
	server.Write([]byte("reply"))
	if _, err := io.ReadFull(client, make([]byte, len("reply"))); err != nil {
		t.Fatal(err)
	}
	p.stop()
	if got, _ := io.ReadAll(server); len(got) > 0 {
		t.Errorf("the server got %q before the delay had passed", got)
	}
}
