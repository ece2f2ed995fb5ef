package tlsconn

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
)

// wire connects a client of crypto/tls to a Conn. It is the client's socket and the server's
// Driver.
type wire struct {
	net.Conn // nil; the client calls only Read and Write
	server   *Conn
	flights  chan []byte
	in       []byte // bytes from the server that the client has not read yet
	out      []byte // bytes that the client has written after its handshake
	finished bool   // the client has finished its handshake
}

func (w *wire) Flight(out []byte) { w.flights <- out }
func (w *wire) Resume()           {}

func (w *wire) Read(p []byte) (int, error) {
	for len(w.in) == 0 {
		w.in = <-w.flights
	}
	n := copy(p, w.in)
	w.in = w.in[n:]
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	if w.finished {
		w.out = append(w.out, p...)
	} else {
		w.server.FeedHandshake(p)
	}
	return len(p), nil
}

// connect performs a TLS handshake between a Conn and a client. Afterwards, the output of the Conn
// is appended to wire.in, from which the client reads.
func connect(t *testing.T) (*wire, *tls.Conn) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, err := x509.CreateCertificate(nil, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{flights: make(chan []byte, 16)}
	w.server = Server(&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}, DynamicRecordSizingDisabled: true}, 0, &w.in)
	done := make(chan error)
	go func() {
		last, err := w.server.Handshake(w)
		w.flights <- last
		done <- err
	}()
	client := tls.Client(w, &tls.Config{InsecureSkipVerify: true})
	if err := errors.Join(client.Handshake(), <-done); err != nil {
		t.Fatal(err)
	}
	for len(w.flights) > 0 {
		w.in = append(w.in, <-w.flights...)
	}
	w.finished = true
	w.server.FinishHandshake()
	return w, client
}

func TestDecryptContinuesWithinRecord(t *testing.T) {
	t.Parallel()
	w, client := connect(t)
	io.WriteString(client, "hello, ")
	io.WriteString(client, "world")
	got, buf := "", make([]byte, MaxPlaintext)
	for _, b := range w.out {
		w.server.Receive([]byte{b})
		n, err := w.server.Decrypt(buf)
		if err != nil && err != ErrNoInput {
			t.Fatalf("Decrypt after %q: %v", got, err)
		}
		got += string(buf[:n])
		w.server.Suspend()
	}
	if got != "hello, world" || w.server.Size() != 0 {
		t.Errorf("decrypted %q, and Size() = %d; want both records and 0", got, w.server.Size())
	}
}

func TestEncryptAppendsToOutput(t *testing.T) {
	t.Parallel()
	w, client := connect(t)
	if err := w.server.Encrypt([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	w.server.CloseWrite()
	if got, err := io.ReadAll(client); string(got) != "hello" || err != nil {
		t.Errorf("the client read %q, %v, want hello and the close alert", got, err)
	}
}

func TestDetachKeepsUnreadAndUnsentBytes(t *testing.T) {
	t.Parallel()
	w, client := connect(t)
	io.WriteString(client, "hello")
	w.server.Receive(w.out)
	nc := w.server.Detach(w, []byte("unsent"))
	if Detached(nc) != w.server || Socket(nc) != net.Conn(w) {
		t.Error("Detached and Socket do not return the parts of the detached connection")
	}
	got := make([]byte, 5)
	if _, err := io.ReadFull(nc, got); string(got) != "hello" {
		t.Errorf("the detached connection read %q, %v, want hello", got, err)
	}
	if unsent := w.server.Attach(&w.in); string(unsent) != "unsent" {
		t.Errorf("Attach = %q, want the unsent bytes", unsent)
	}
}

func TestAbortEndsWaitingHandshake(t *testing.T) {
	t.Parallel()
	w := &wire{server: Server(new(tls.Config), 0, nil), flights: make(chan []byte)}
	go func() {
		<-w.flights
		w.server.AbortHandshake(net.ErrClosed)
	}()
	if _, err := w.server.Handshake(w); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Handshake = %v, want net.ErrClosed", err)
	}
}

func TestIncompleteRecordHeaderCountsAsMemory(t *testing.T) {
	t.Parallel()
	w, client := connect(t)
	io.WriteString(client, "hello")
	w.server.Receive(w.out[:headerSize-1])
	_, err := w.server.Decrypt(make([]byte, MaxPlaintext))
	w.server.Suspend()
	if err != ErrNoInput || w.server.Size() == 0 {
		t.Errorf("Decrypt fails with %v, and Size() = %d; want ErrNoInput and the size of a buffer", err, w.server.Size())
	}
}

func TestDetachedConnectionWritesUnsentBytesFirstAndOnce(t *testing.T) {
	t.Parallel()
	w, _ := connect(t)
	nc := w.server.Detach(w, []byte("unsent"))
	io.WriteString(nc, "hello, ")
	io.WriteString(nc, "world")
	if got := string(w.out); strings.LastIndex(got, "unsent") != 0 {
		t.Errorf("the socket got %q, want the unsent bytes only at its start", got)
	}
}

func TestHasBufferedReportsWhetherDecryptMayHaveAResult(t *testing.T) {
	t.Parallel()
	w, _ := connect(t)
	buf := make([]byte, MaxPlaintext)
	want := func(situation string, hasBuffered bool, wantErr error) {
		t.Helper()
		w.server.Suspend()
		got := w.server.HasBuffered()
		if _, err := w.server.Decrypt(buf); got != hasBuffered || !errors.Is(err, wantErr) {
			t.Errorf("%s: HasBuffered() = %t and Decrypt fails with %v, want %t and %v", situation, got, err, hasBuffered, wantErr)
		}
	}

	w.server.Detach(w, nil)
	w.server.Attach(&w.in)
	want("after another owner has read", true, ErrNoInput)
	want("without input", false, ErrNoInput)
	w.server.ReceiveEOF()
	want("after the end of the input", true, io.EOF)
}
