package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"gopush/client"
)

// The client waits for the server's retry time, to the millisecond. After repeated failures, it
// waits at least for the backoff.
func TestReconnectWaitsForRetryTime(t *testing.T) {
	t.Parallel()
	after := func(d time.Duration, text string) func(*peer) {
		return func(p *peer) { p.wantSub(0); p.send("+h\r\n"); time.Sleep(d); p.send(text) }
	}
	refuse := func(text string) func(*peer) { return func(p *peer) { p.wantSub(0); p.send(text) } }
	disconnect := func(*peer) {}
	const backoff = time.Hour // the test's Backoff grows by this time with each consecutive attempt
	for _, row := range []struct {
		name   string
		server script
		pauses []time.Duration
	}{
		{"disconnect notice", script{after(20*time.Second, "+r 1500\r\n")}, []time.Duration{1500 * time.Millisecond}},
		{"disconnect notice without a delay", script{after(time.Second, "+r 0\r\n")}, []time.Duration{0}},
		{"rejected with a retry time", script{refuse("+r 700\r\n")}, []time.Duration{700 * time.Millisecond}},
		{"disconnect notice on each connection", script{after(time.Second, "+r 0\r\n"), after(time.Second, "+r 5\r\n")}, []time.Duration{0, 5 * time.Millisecond}},
		{"rejected every time", script{refuse("+r 0\r\n"), refuse("+r 0\r\n"), refuse("+r 7200000\r\n")}, []time.Duration{0, 1 * backoff, 2 * backoff}},
		{"disconnected immediately every time", script{after(0, "+r 0\r\n"), after(0, "+r 0\r\n")}, []time.Duration{0, backoff}},
		{"retry time of days", script{refuse("+r 999999999999\r\n")}, []time.Duration{10 * time.Minute}},
		{"negative retry time", script{refuse("+r -5\r\n")}, []time.Duration{0}},
		{"lost connection, then disconnect notice", script{disconnect, after(time.Second, "+r 20\r\n")}, []time.Duration{0, 20 * time.Millisecond}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				cfg := newConfig(t, row.server)
				cfg.Backoff = func(attempt int) time.Duration { return time.Duration(attempt) * backoff }
				var got []time.Duration
				cfg.OnDisconnect = func(err error, pause time.Duration) {
					got = append(got, pause)
					if len(got) == len(row.pauses) {
						cancel()
					}
				}
				if err := client.Subscribe(ctx, cfg, nil); err != context.Canceled {
					t.Errorf("Subscribe = %v, want %v", err, context.Canceled)
				}
				if fmt.Sprint(got) != fmt.Sprint(row.pauses) {
					t.Errorf("pauses %v, want %v", got, row.pauses)
				}
			})
		})
	}
}

// firstDisconnect subscribes until a connection ends, and returns the pause and the error that
// OnDisconnect received.
func firstDisconnect(t *testing.T, cfg client.Config) (pause time.Duration, cause error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg.OnDisconnect = func(err error, d time.Duration) { cause, pause = err, d; cancel() }
	if err := client.Subscribe(ctx, cfg, nil); err != context.Canceled {
		t.Errorf("Subscribe = %v, want %v", err, context.Canceled)
	}
	return pause, cause
}

func TestReconnectWaitsForRetryTimeInCloseFrame(t *testing.T) {
	t.Parallel()
	host := startWebSocketServer(t, httptest.NewServer, func(d webSocketPeer, _ url.Values) {
		d.send("+h\r\n")
		d.Close(websocket.StatusGoingAway, "draining, retry-after-ms=2500")
	})
	pause, err := firstDisconnect(t, client.Config{Addr: "ws://" + host + "/behind", Key: "k", After: "0", Backoff: noPause})
	if !errors.Is(err, client.ErrLater) || !strings.Contains(err.Error(), "in 2.5s") || pause != 2500*time.Millisecond {
		t.Errorf("pause %v after %v, want 2.5s and that the server asked for it", pause, err)
	}
}

// Many clients get the same Retry-After in whole seconds, so each adds up to one second of jitter.
func TestReconnectWaitsForRetryAfterHeader(t *testing.T) {
	t.Parallel()
	for path, header := range map[string]string{"/sub": "3", "/1/time/get": "3", "date": time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)} {
		t.Run(strings.Trim(path, "/"), func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Retry-After", header)
				w.WriteHeader(http.StatusServiceUnavailable)
				io.WriteString(w, "later\n")
			}))
			t.Cleanup(server.Close)
			cfg := client.Config{Addr: strings.Replace(server.URL, "http:", "ws:", 1), Key: "k", After: "0", Backoff: noPause}
			minPause := 3 * time.Second
			switch path {
			case "/1/time/get":
				cfg.After = ""
			case "date":
				minPause = 10 * time.Minute
			}
			pause, err := firstDisconnect(t, cfg)
			if !errors.Is(err, client.ErrLater) || pause < minPause || pause >= minPause+time.Second {
				t.Errorf("pause %v after %v, want %v to a second more", pause, err, minPause)
			}
		})
	}
}

// A busy node, or a proxy whose node restarts, is no reason to doubt the address.
func TestRefusedHandshakeBlamesOnlyAWrongAddress(t *testing.T) {
	t.Parallel()
	for status, isWrongAddress := range map[int]bool{200: true, 404: true, 429: false, 502: false, 503: false, 504: false} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
			}))
			t.Cleanup(server.Close)
			addr := strings.Replace(server.URL, "http:", "ws:", 1)
			_, err := firstDisconnect(t, client.Config{Addr: addr, Key: "k", After: "0", Backoff: noPause})
			text := fmt.Sprint(err)
			if !strings.Contains(text, fmt.Sprint("HTTP status ", status)) {
				t.Errorf("the error %q lacks the status", text)
			}
			if got := strings.Contains(text, "another server"); got != isWrongAddress {
				t.Errorf("the error %q blames the address: %v, want %v", text, got, isWrongAddress)
			}
		})
	}
}
