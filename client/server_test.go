package client_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/client"
)

// script is a fake server. It has one handler for each connection, in order.
type script []func(*peer)

// dial returns a client.Config.Dial function whose connections the script serves. The test fails if
// the client makes more connections than the script has handlers.
func (s script) dial(t *testing.T) func(context.Context, string, string) (net.Conn, error) {
	next := 0
	var peers sync.WaitGroup
	t.Cleanup(peers.Wait)
	return func(context.Context, string, string) (net.Conn, error) {
		if next == len(s) {
			t.Fatalf("client made connection %d, the script has %d", next+1, len(s))
		}
		serverEnd, clientEnd := net.Pipe()
		serve := s[next]
		next++
		peers.Go(func() {
			defer serverEnd.Close()
			serve(&peer{t, serverEnd, bufio.NewReader(serverEnd)})
		})
		return pipeSocket{clientEnd}, nil
	}
}

// pipeSocket wraps a pipe so that, like a real socket, it accepts deadlines after the peer has
// closed.
type pipeSocket struct{ net.Conn }

func (s pipeSocket) SetReadDeadline(t time.Time) error {
	if err := s.Conn.SetReadDeadline(t); !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	return nil
}

// peer is the server's end of one connection.
type peer struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

// want checks that the client sends the given text next.
func (p *peer) want(text string) {
	p.t.Helper()
	got := make([]byte, len(text))
	n, err := io.ReadFull(p.in, got)
	if string(got[:n]) != text {
		p.t.Errorf("client sent %q (%v), want %q", got[:n], err, text)
	}
}

// wantSub checks that the client subscribes to the key "k" and resumes after the given ID.
func (p *peer) wantSub(id int64) {
	p.t.Helper()
	p.want(subCommand("k", "30", "", id))
}

func subCommand(key, heartbeat, token string, id int64) string {
	var b strings.Builder
	b.WriteString("*6\r\n")
	for _, arg := range []string{"sub", key, heartbeat, token, "base64", strconv.FormatInt(id, 10)} {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return b.String()
}

// send writes text. It ignores errors, because the client may have disconnected.
func (p *peer) send(text string) { io.WriteString(p.Conn, text) }

// sendMessages writes a message for each ID in ids. Each message has the preceding ID as its prev.
func (p *peer) sendMessages(prev int64, ids ...int64) {
	for _, id := range ids {
		p.send(bulk(messageJSON(`"m"`, id, prev)))
		prev = id
	}
}

func messageJSON(msg string, id, prev int64) string {
	return fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0,"prev":%d}`, msg, id, prev)
}

func bulk(data string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(data), data) }

// answerTime reads a request for the server's time and responds with the given time.
func (p *peer) answerTime(timeid int64) {
	req, err := http.ReadRequest(p.in)
	if err != nil || req.Method != "GET" || req.URL.Path != "/1/time/get" {
		p.t.Errorf("client asked %+v (%v), want the time", req, err)
	}
	text := fmt.Sprintf(`{"data":{"timeid":%d},"ret":0}`, timeid)
	p.send(fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(text), text))
}

// drain reads until the client closes the connection, and returns the data.
func (p *peer) drain() string {
	rest, _ := io.ReadAll(p.in)
	return string(rest)
}

// noPause is a Backoff function that reconnects immediately.
func noPause(int) time.Duration { return 0 }

// errDone is returned by callbacks to end a subscription.
var errDone = errors.New("done")

// newConfig returns a Config that subscribes to the key "k" at the fake server s, after ID 0 and
// without backoff.
func newConfig(t *testing.T, s script) client.Config {
	return client.Config{Addr: "tcp://server", Key: "k", After: "0", Dial: s.dial(t), Backoff: noPause}
}

// collect subscribes until the message with the given ID arrives, and returns all received IDs.
func collect(t *testing.T, cfg client.Config, last int64) (ids []int64) {
	t.Helper()
	err := client.Subscribe(t.Context(), cfg, func(m client.Message) error {
		ids = append(ids, m.Mid)
		if m.Mid == last {
			return errDone
		}
		return nil
	})
	if err != errDone {
		t.Errorf("Subscribe = %v, want the callback's %v", err, errDone)
	}
	return ids
}
