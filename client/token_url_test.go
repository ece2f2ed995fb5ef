package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"gopush/client"
)

func TestTokenIsSentInAHeaderAndNotInTheURL(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	check := func(r *http.Request) {
		requests.Add(1)
		if got := r.Header.Get("Authorization"); got != "Bearer secret" || strings.Contains(r.RequestURI, "secret") {
			t.Errorf("%s has the Authorization %q, want the token only there", r.RequestURI, got)
		}
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/1/time/get", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"data":{"timeid":1000},"ret":0}`)
	})
	mux.HandleFunc("/v1/ack/", func(w http.ResponseWriter, r *http.Request) {
		check(r)
		io.WriteString(w, `{}`)
	})
	mux.HandleFunc("/sub", func(w http.ResponseWriter, r *http.Request) {
		check(r)
		conn := must(websocket.Accept(w, r, nil))
		defer conn.CloseNow()
		webSocketPeer{t, conn}.send("+h\r\n", messageJSON(`"x"`, 1004, 0))
		conn.Read(t.Context()) // Wait until the client closes the connection.
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	cfg := client.Config{Addr: "ws://" + server.Listener.Addr().String(), Key: "k", Token: "secret\n", Backoff: noPause}
	wantIDs(t, collect(t, cfg, 1004), 1004)
	if _, err := client.MarkRead(t.Context(), cfg, "1-0"); err != nil || requests.Load() != 2 {
		t.Errorf("MarkRead = %v after %d requests, want nil after 2", err, requests.Load())
	}
}
