package quietconn_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"gopush/internal/base/quietconn"
)

func connect(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if near, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = listener.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return near, far
}

func TestConnKeepsTheContractOfPackageNet(t *testing.T) {
	t.Parallel()
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		near, far := connect(t)
		stop := func() {
			near.Close()
			far.Close()
		}
		return quietconn.Wrap(near), quietconn.Wrap(far), stop, nil
	})
}

func TestLargeWriteArrivesWhole(t *testing.T) {
	t.Parallel()
	near, far := connect(t)
	want := make([]byte, 8<<20)
	rand.Read(want)
	go func() {
		defer near.Close()
		quietconn.Wrap(near).Write(want)
	}()
	if got, err := io.ReadAll(quietconn.Wrap(far)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes and %v, want the %d written bytes", len(got), err, len(want))
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(near, far *net.TCPConn){
		"deadline": func(near, _ *net.TCPConn) { near.SetDeadline(time.Unix(1, 0)) },
		"closed":   func(near, _ *net.TCPConn) { near.Close() },
		"reset": func(_, far *net.TCPConn) {
			far.SetLinger(0)
			far.Close()
		},
	} {
		describe := func(wrap func(net.Conn) net.Conn) (text string) {
			near, far := connect(t)
			c := wrap(near)
			disturb(near, far)
			for _, transfer := range []func([]byte) (int, error){c.Read, c.Write} {
				_, err := transfer([]byte{0})
				op, ok := errors.AsType[*net.OpError](err)
				if !ok {
					t.Fatalf("%s: the error is %v, want a *net.OpError", name, err)
				}
				text += op.Op + " " + op.Net + " " + op.Err.Error() + "; "
			}
			return text
		}
		if got, want := describe(quietconn.Wrap), describe(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s: the errors are %q, want %q", name, got, want)
		}
	}
}

func TestConnIsIdleOnlyWhileOpenAndWithoutInput(t *testing.T) {
	t.Parallel()
	near, far := connect(t)
	c := quietconn.Wrap(near)
	expectAfterRead := func(situation string, want bool) {
		t.Helper()
		c.Read([]byte{0})
		if got := quietconn.IsIdle(c); got != want {
			t.Errorf("IsIdle %s = %v, want %v", situation, got, want)
		}
	}
	far.Write([]byte("ab"))
	expectAfterRead("with an unread byte", false)
	expectAfterRead("without input", quietconn.IsSupported)
	far.Close()
	expectAfterRead("after the peer has closed", false)
}
