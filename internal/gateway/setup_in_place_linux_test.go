package gateway_test

import (
	"context"
	"net"
	"net/http"
	"testing"

	"gopush/internal/gateway"
)

// A node's handler panics with http.ErrAbortHandler if its serving lease ends during a request.
func TestHandlerThatPanicsInPlaceEndsOnlyItsRequest(t *testing.T) {
	t.Parallel()
	g := start(t, gateway.EngineEpoll, nil)
	ln, addr := listenAs(t, g.Gateway, gateway.EngineEpoll, gateway.Public)

	mux := http.NewServeMux()
	mux.HandleFunc("/abort", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	mux.HandleFunc("/bug", func(http.ResponseWriter, *http.Request) { panic("a bug") })
	ln.ServeInPlace(&http.Server{
		Handler:     mux,
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
		ConnState:   func(net.Conn, http.ConnState) {},
	}, "GET /")

	for _, path := range []string{"/abort", "/bug", "/other"} {
		response, err := http.Get("http://" + addr + path)
		if err == nil {
			response.Body.Close()
		}
		if wantsResponse := path == "/other"; wantsResponse != (err == nil) {
			t.Errorf("GET %s returns the error %v; want a response: %t", path, err, wantsResponse)
		}
	}
}
