package client_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/client"
)

// startWithProtocols starts a server whose TLS prefers the given protocols. Without protocols, it
// follows the client's preference, as a node does.
func startWithProtocols(t *testing.T, server *httptest.Server, protocols ...string) client.PublisherConfig {
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: server.TLS.Certificates, NextProtos: slices.Concat(protocols, hello.SupportedProtos)}, nil
	}}
	server.StartTLS()
	t.Cleanup(server.Close)
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	// The tests count requests, so each push needs its own.
	return client.PublisherConfig{Addr: server.URL, TLS: &tls.Config{RootCAs: roots}, Share: new(false)}
}

// burstHandler answers only when the given number of requests has arrived. It counts those that use
// HTTP/1.1.
func burstHandler(size int32, overHTTP1 *atomic.Int32) http.HandlerFunc {
	var arrived atomic.Int32
	complete := make(chan struct{})
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			overHTTP1.Add(1)
		}
		if arrived.Add(1) == size {
			close(complete)
		}
		<-complete
		acknowledge(w, r)
	}
}

func pushAtOnce(t *testing.T, p *client.Publisher, n int) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			if _, err := p.Push(t.Context(), "k", nil); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

func TestOnlySomeConcurrentPushesPreferHTTP1(t *testing.T) {
	t.Parallel()
	for want, protocols := range map[int32][]string{32: nil, 0: {"h2"}} {
		var got atomic.Int32
		cfg := startWithProtocols(t, httptest.NewUnstartedServer(burstHandler(40, &got)), protocols...)
		cfg.RetryFor = -1
		pushAtOnce(t, must(client.NewPublisher(cfg)), 40)
		if got.Load() != want {
			t.Errorf("a server that prefers %q got %d of 40 pushes over HTTP/1.1, want %d", protocols, got.Load(), want)
		}
	}
}

// The proxy has no HTTP/2, and more readers wait for a stream than a burst may have connections.
func TestBurstSharesConnectionsAndDoesNotWaitForStreams(t *testing.T) {
	t.Parallel()
	const readers, pushes, maxConnections = 70, 250, 32 + 64
	var connections sync.Map
	reading := make(chan struct{}, readers)
	respond := burstHandler(maxConnections, new(atomic.Int32))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			reading <- struct{}{}
			<-r.Context().Done()
			return
		}
		connections.Store(r.RemoteAddr, true)
		respond(w, r)
	}))
	cfg := startWithProtocols(t, server, "http/1.1")
	cfg.RetryFor = -1
	p := must(client.NewPublisher(cfg))
	for range readers {
		go func() {
			for range p.ReadStream(t.Context(), "k") {
			}
		}()
		await(t, "a reader", reading)
	}

	pushAtOnce(t, p, pushes)
	used := 0
	for range connections.Range {
		used++
	}
	// A few more connections arise if the slots of the first calls find no idle connection.
	if used > maxConnections+32 {
		t.Errorf("%d concurrent pushes have used %d connections, want about %d", pushes, used, maxConnections)
	}
}

func TestPublisherLeavesAllDeadHTTP1ConnectionsAtOnce(t *testing.T) {
	t.Parallel()
	const connections = 12
	var requests atomic.Int32
	server := httptest.NewUnstartedServer(burstHandler(connections, &requests))
	listener := &mutedListener{Listener: server.Listener}
	server.Listener = listener
	cfg := startWithProtocols(t, server)
	cfg.TryTimeout = time.Second
	p := must(client.NewPublisher(cfg))
	pushAtOnce(t, p, connections)
	listener.generation.Add(1)
	requests.Store(0)
	pushAtOnce(t, p, 1)
	if got := requests.Load(); got > connections/2 {
		t.Errorf("the push has taken %d attempts", got)
	}
}
