package zookeeper

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
)

func TestClientPausesOnlyAfterAllServersHaveFailed(t *testing.T) {
	t.Parallel()
	s := newOfflineSession(t)
	var got []bool
	for range 4 {
		_, pause := s.dialer.Next()
		got = append(got, pause)
	}
	if want := []bool{false, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("with two servers, the pauses are %v, want %v", got, want)
	}

	s.handleEvent(zk.Event{Type: zk.EventSession, State: zk.StateExpired})
	if _, pause := s.dialer.Next(); pause {
		t.Error("the client pauses, although a server has answered that the session has expired")
	}
}

func TestDialChecksTheCertificate(t *testing.T) {
	t.Parallel()
	srv := httptest.NewTLSServer(nil)
	defer srv.Close()
	d := newOfflineSession(t).dialer
	d.tls = &tls.Config{RootCAs: x509.NewCertPool()}

	_, err := d.dial("tcp", srv.Listener.Addr().String(), time.Minute)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok {
		t.Errorf("dial() = %v, want an error about the certificate", err)
	}
}

func TestClosedDialerKeepsNoConnection(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	d := newOfflineSession(t).dialer
	conn, err := d.dial("tcp", listener.Addr().String(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	d.closeConn()
	if _, err := conn.Write([]byte{0}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Write() = %v, want %v", err, net.ErrClosed)
	}
	if _, err := d.dial("tcp", listener.Addr().String(), time.Minute); err == nil {
		t.Error("a further dial succeeds")
	}
}
