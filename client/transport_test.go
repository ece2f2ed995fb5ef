package client_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"gopush/client"
	"gopush/internal/wire/ws"
)

// newTLSConfigs returns a server's TLS configuration, and a client configuration that trusts it.
func newTLSConfigs(t *testing.T) (server, clientConfig *tls.Config) {
	t.Helper()
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	return s.TLS, s.Client().Transport.(*http.Transport).TLSClientConfig
}

// listen serves the script on a loopback listener and returns the listener's address.
func (s script) listen(t *testing.T, tlsConfig *tls.Config) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if tlsConfig != nil {
		l = tls.NewListener(l, tlsConfig)
	}
	done := make(chan struct{})
	t.Cleanup(func() { l.Close(); <-done })
	go func() {
		defer close(done)
		for _, serve := range s {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serve(&peer{t, conn, bufio.NewReader(conn)})
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestOverRealSockets(t *testing.T) {
	t.Parallel()
	server, clientConfig := newTLSConfigs(t)
	for name, tc := range map[string]struct {
		scheme string
		server *tls.Config
	}{
		"no scheme": {"", nil},
		"TCP":       {"tcp://", nil},
		"TLS":       {"tls://", server},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := script{
				func(p *peer) { p.answerTime(1000) },
				func(p *peer) { p.want(subCommand("k", "30", "secret", 996)); p.send("+h\r\n"); p.sendMessages(0, 1004) },
				func(p *peer) {
					p.want(subCommand("k", "30", "secret", 1004))
					p.send("+h\r\n")
					p.sendMessages(1004, 1008)
					p.drain()
				},
			}.listen(t, tc.server)
			cfg := client.Config{Addr: tc.scheme + addr, Key: "k", Token: "secret", TLS: clientConfig, Backoff: noPause}
			wantIDs(t, collect(t, cfg, 1008), 1004, 1008)
		})
	}
}

func TestUntrustedCertificateIsRefused(t *testing.T) {
	t.Parallel()
	server, _ := newTLSConfigs(t)
	addr := script{func(p *peer) { p.drain() }}.listen(t, server)
	ctx, cancel := context.WithCancel(t.Context())
	var reason error
	client.Subscribe(ctx, client.Config{
		Addr: "tls://" + addr, Key: "k", After: "0",
		OnDisconnect: func(err error, _ time.Duration) { reason = err; cancel() },
	}, nil)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](reason); !ok {
		t.Errorf("OnDisconnect got %v, want that the certificate is not trusted", reason)
	}
}

// webSocketPeer is the server's end of a WebSocket. It uses an independent implementation of RFC
// 6455.
type webSocketPeer struct {
	t *testing.T
	*websocket.Conn
}

func (p webSocketPeer) send(texts ...string) {
	for _, text := range texts {
		p.Write(p.t.Context(), websocket.MessageText, []byte(text))
	}
}

// startWebSocketServer starts a server that answers time requests and accepts WebSockets at
// /behind/sub. It calls serve with each WebSocket and the query of its request.
func startWebSocketServer(t *testing.T, start func(http.Handler) *httptest.Server, serve func(p webSocketPeer, query url.Values)) (host string) {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /behind/1/time/get", func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"data":{"timeid":1000},"ret":0}`)
	})
	mux.HandleFunc("GET /behind/sub", func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{CompressionMode: websocket.CompressionContextTakeover})
		if err != nil {
			t.Errorf("accept a WebSocket: %v", err)
			return
		}
		defer conn.CloseNow()
		serve(webSocketPeer{t, conn}, r.URL.Query())
	})
	server := start(mux)
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.Listener.Addr().String(), "http://")
}

func TestOverWebSocket(t *testing.T) {
	t.Parallel()
	_, clientConfig := newTLSConfigs(t)
	for scheme, start := range map[string]func(http.Handler) *httptest.Server{
		"ws": httptest.NewServer, "wss": httptest.NewTLSServer,
	} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			next, conns := int64(1000), 0
			host := startWebSocketServer(t, start, func(p webSocketPeer, query url.Values) {
				want := url.Values{"key": {"a b&c"}, "heartbeat": {"30"}, "ver": {"base64"}, "mid": {fmt.Sprint(next - 4)}}
				if query.Encode() != want.Encode() {
					t.Errorf("subscribed with %v, want %v", query, want)
				}
				p.send("+h\r\n", "+g 500\r\n", messageJSON(`"x"`, next, 0), messageJSON(`"y"`, next+4, next))
				next, conns = next+8, conns+1
				if conns == 2 {
					p.Read(t.Context()) // Wait until the client closes the connection.
				}
				p.Close(websocket.StatusGoingAway, "restart")
			})
			cfg := client.Config{Addr: scheme + "://" + host + "/behind", Key: "a b&c", Token: "se=cret", TLS: clientConfig, Backoff: noPause}
			var reasons []string
			cfg.OnDisconnect = func(err error, _ time.Duration) { reasons = append(reasons, err.Error()) }
			wantIDs(t, collect(t, cfg, 1012), 1000, 1004, 1008, 1012)
			if want := []string{`closed by the server with code 1001, "restart": EOF`}; !slices.Equal(reasons, want) {
				t.Errorf("OnDisconnect got %q, want %q", reasons, want)
			}
		})
	}
}

func TestOnDisconnectReportsCloseByServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t, script{
			func(p *peer) { p.wantSub(0); p.send("+h\r\n"); p.sendMessages(0, 4) },
			func(p *peer) { p.wantSub(4); p.send("+h\r\n"); p.sendMessages(4, 8); p.drain() },
		})
		var reason error
		cfg.OnDisconnect = func(err error, _ time.Duration) { reason = err }
		wantIDs(t, collect(t, cfg, 8), 4, 8)
		if !errors.Is(reason, io.EOF) || reason.Error() != "closed by the server: EOF" {
			t.Errorf("OnDisconnect got %v, want that the server closed the connection", reason)
		}
	})
}

func TestWebSocketAnswersPings(t *testing.T) {
	t.Parallel()
	host := startWebSocketServer(t, httptest.NewServer, func(p webSocketPeer, _ url.Values) {
		ctx := p.CloseRead(t.Context())
		p.send("+h\r\n")
		if err := p.Ping(ctx); err != nil {
			t.Errorf("ping: %v", err)
		}
		p.send(messageJSON(`"x"`, 1000, 0))
		<-ctx.Done()
	})
	wantIDs(t, collect(t, client.Config{Addr: "ws://" + host + "/behind", Key: "k"}, 1000), 1000)
}

func TestWebSocketRefusals(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]error{"-a\r\n": client.ErrToken, "-p\r\n": client.ErrRefused, "-c\r\n": client.ErrUnknownKey} {
		t.Run(text[:2], func(t *testing.T) {
			t.Parallel()
			host := startWebSocketServer(t, httptest.NewServer, func(p webSocketPeer, _ url.Values) {
				p.send(text)
				p.Close(websocket.StatusPolicyViolation, "refused")
			})
			err := client.Subscribe(t.Context(), client.Config{Addr: "ws://" + host + "/behind", Key: "k"}, nil)
			if !errors.Is(err, want) {
				t.Errorf("Subscribe = %v, want %v", err, want)
			}
		})
	}
}

func TestWebSocketHeartbeat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		cfg := newConfig(t, script{func(p *peer) {
			p.acceptWebSocket()
			p.send("\x81\x04+h\r\n")
			frame := make([]byte, 7)
			io.ReadFull(p.in, frame)
			if frame[0] != 0x81 || frame[1] != 0x81 || frame[2]^frame[6] != 'h' || time.Since(start) != 30*time.Second {
				t.Errorf("after %v, the client sent % x, want a masked text h after 30s", time.Since(start), frame)
			}
			message := messageJSON("1", 4, 0)
			p.send("\x81" + string(rune(len(message))) + message)
			p.drain()
		}})
		cfg.Addr = "ws://server"
		wantIDs(t, collect(t, cfg, 4), 4)
	})
}

// acceptWebSocket performs the server's side of a WebSocket handshake.
func (p *peer) acceptWebSocket() {
	req, err := http.ReadRequest(p.in)
	if err != nil {
		p.t.Errorf("handshake: %v", err)
		return
	}
	p.send("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " +
		ws.AcceptKey(req.Header.Get("Sec-WebSocket-Key")) + "\r\n\r\n")
}

func TestWebSocketViolationCausesReconnect(t *testing.T) {
	t.Parallel()
	accept := func(more string) func(*peer) {
		return func(p *peer) {
			req, _ := http.ReadRequest(p.in)
			p.send("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" + more +
				"Sec-WebSocket-Accept: " + ws.AcceptKey(req.Header.Get("Sec-WebSocket-Key")) + "\r\n\r\n")
			p.drain()
		}
	}
	for name, serve := range map[string]func(*peer){
		"plain HTTP":         func(p *peer) { http.ReadRequest(p.in); p.send("HTTP/1.1 404 Not Found\r\n\r\n") },
		"no HTTP":            func(p *peer) { http.ReadRequest(p.in); p.send("+h\r\n") },
		"wrong key":          accept("Sec-WebSocket-Accept: x\r\n"),
		"not asked for":      accept("Sec-WebSocket-Extensions: permessage-deflate\r\n"),
		"empty text":         func(p *peer) { p.acceptWebSocket(); go p.drain(); p.send("\x81\x00") },
		"masked":             func(p *peer) { p.acceptWebSocket(); go p.drain(); p.send("\x81\x81\x00\x00\x00\x00h") },
		"too large":          func(p *peer) { p.acceptWebSocket(); go p.drain(); p.send("\x81\x7e\xff\xff") },
		"cut off":            func(p *peer) { p.acceptWebSocket(); p.send("\x81\x04+h") },
		"closed at once":     func(p *peer) { p.acceptWebSocket(); go p.drain(); p.send("\x88\x00") },
		"wrong confirmation": func(p *peer) { p.acceptWebSocket(); p.send("\x81\x03abc") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cfg := newConfig(t, script{serve, func(p *peer) {
					p.acceptWebSocket()
					message := messageJSON("1", 4, 0)
					p.send("\x82\x01x\x81\x04+h\r\n\x81" + string(rune(len(message))) + message)
					p.drain()
				}})
				cfg.Addr, cfg.MaxMessageBytes = "ws://server", 1024
				start := time.Now()
				wantIDs(t, collect(t, cfg, 4), 4)
				if took := time.Since(start); took != 0 {
					t.Errorf("connected again after %v, want at once", took)
				}
			})
		})
	}
}
