package redis_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// behindTLS starts a proxy with TLS for the server at addr, and returns the configuration for it.
func behindTLS(t *testing.T, addr string) redis.Config {
	t.Helper()
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", certified.TLS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	forward := func(to, from net.Conn) {
		defer to.Close()
		io.Copy(to, from)
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", addr); err == nil {
				go forward(near, far)
				go forward(far, near)
			}
		}
	}()
	roots := certified.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	return redis.Config{Addresses: []string{listener.Addr().String()}, TLS: &tls.Config{RootCAs: roots}}
}

func awaitDirectConn(t *testing.T, s *redis.Store) {
	t.Helper()
	eventually(t, "an append uses the direct connection", func() bool {
		wasOpen := redis.HasDirectConn(s)
		mustAppend(t, s, rand.Text())
		return wasOpen && redis.HasDirectConn(s)
	})
}

func TestAppendSucceedsAfterRedisHasClosedTheDirectConnection(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plain", "TLS"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := server.StartRedis(t)
			cfg := redis.Config{Addresses: []string{srv.Addr}}
			if name == "TLS" {
				cfg = behindTLS(t, srv.Addr)
			}
			s, raw := mustOpen(t, cfg), rawClient(t, srv.Addr)
			awaitDirectConn(t, s)
			all := regexp.MustCompile(`\bid=(\d+) .* name=gopush .* cmd=(\S+)`).FindAllStringSubmatch(send(t, raw, "CLIENT", "LIST"), -1)
			newest := all[len(all)-1]
			if newest[2] != "evalsha" {
				t.Fatalf("the direct connection has run no script: %s", newest[0])
			}
			send(t, raw, "CLIENT", "KILL", "ID", newest[1])
			eventually(t, "the end of the connection arrives", func() bool { return !redis.HasDirectConn(s) })
			awaitDirectConn(t, s)
		})
	}
}

func TestDirectAppendEndsWithItsContext(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	awaitDirectConn(t, s)
	srv.Pause()
	defer srv.Resume()
	ctx, cancel := context.WithCancel(patientContext(t))
	time.AfterFunc(200*time.Millisecond, cancel)
	err := s.Append(ctx, []store.Entry{entry("k", message.IDAt(time.Now()), 0)})[0]
	if !errors.Is(err, context.Canceled) && !failedWithoutSending(err) {
		t.Errorf("Append that is canceled while Redis hangs = %v, want context.Canceled", err)
	}
	srv.Resume()
	eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
	awaitDirectConn(t, s)
}

func TestOpenChecksTheNameInTheCertificate(t *testing.T) {
	t.Parallel()
	cfg := behindTLS(t, server.StartRedis(t).Addr)
	cfg.TLS.ServerName = "other.test"
	if s, err := redis.Open(cfg); err == nil {
		s.Close()
		t.Error("Open has accepted the certificate of another name")
	}
}
