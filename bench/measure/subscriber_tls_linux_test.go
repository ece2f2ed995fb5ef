package measure

import (
	"bytes"
	"crypto/tls"
	"net"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

// A bufferedConn uses its connection until it gets a buffer. It then never blocks.
type bufferedConn struct {
	net.Conn
	buffer *bytes.Buffer
}

func (c *bufferedConn) Read(p []byte) (int, error) {
	switch {
	case c.buffer == nil:
		return c.Conn.Read(p)
	case c.buffer.Len() == 0:
		return 0, wouldBlockError{}
	}
	return c.buffer.Read(p)
}

func (c *bufferedConn) Write(p []byte) (int, error) {
	if c.buffer == nil {
		return c.Conn.Write(p)
	}
	return c.buffer.Write(p)
}

// With TLS 1.2, a read that has data also looks at the alert that follows, which may be incomplete.
func TestTLSSubscriberGetsTheLastMessageWhereverItsInputIsSplit(t *testing.T) {
	t.Parallel()
	certFile, keyFile, _ := testkit.SelfSigned(t, t.TempDir())
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}

	for split, size := 0, 1; split < size; split++ {
		near, far := net.Pipe()
		in, out := &bufferedConn{Conn: near}, &bufferedConn{Conn: far}
		c := subscriber{tlsConn: tls.Client(in, &tls.Config{InsecureSkipVerify: true})}
		server := tls.Server(out, &tls.Config{Certificates: []tls.Certificate{pair}, MaxVersion: tls.VersionTLS12})
		var accepting sync.WaitGroup
		accepting.Go(func() { server.Handshake() }) // After a failure, the client fails too.
		if err := c.tlsConn.Handshake(); err != nil {
			t.Fatal(err)
		}
		accepting.Wait()

		in.buffer, out.buffer = new(bytes.Buffer), new(bytes.Buffer)
		server.Write([]byte("last"))
		server.Close()
		size = out.buffer.Len()

		got, buf := "", make([]byte, 16)
		for _, part := range [][]byte{out.buffer.Next(split), out.buffer.Bytes()} {
			in.buffer.Write(part)
			n, _, _ := c.read(buf) // The errors say that the input is incomplete, or has ended.
			got += string(buf[:n])
		}
		if got != "last" {
			t.Errorf("with a split after %d of %d bytes, the subscriber reads %q", split, size, got)
		}
	}
}
