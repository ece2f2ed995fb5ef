package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// compareWithStalled makes each run twice, first without and then with stalled connections. The
// stalled connections are not included in the counts.
func (cfg *LoadConfig) compareWithStalled(ctx context.Context) (all []LoadRun, err error) {
	for range cfg.Runs {
		for _, n := range []int{0, cfg.Stalled} {
			c := *cfg
			c.Runs, c.Stalled, c.Connections = 1, n, cfg.Connections-n
			runs, err := measureInTurn(ctx, &c.Config, c.run)
			if err != nil {
				return nil, err
			}
			all = append(all, runs...)
		}
	}
	return all, nil
}

// Limits for filling the socket buffers of a stalled subscriber until the server must queue
// messages.
const (
	stalledBuffer  = 4 << 10
	stalledPayload = 64 << 10
	stalledPushes  = 1000 // maximum number of pushes
)

// stall subscribes n connections to the shared key and then stops reading from them. When stall
// returns, the server has queued messages for each of these connections.
func (t *trial) stall(ctx context.Context, n int) (closeAll func(), err error) {
	var conns []net.Conn
	closeAll = func() {
		for _, c := range conns {
			c.Close()
		}
	}
	key := t.pushers[0].names[0]
	for range n {
		c, err := t.subscribeStalled(ctx, key)
		if err != nil {
			closeAll()
			return nil, fmt.Errorf("a subscriber that is to stall: %w", err)
		}
		conns = append(conns, c)
	}
	if err := t.fillQueues(ctx, key, n); err != nil {
		closeAll()
		return nil, err
	}
	return closeAll, nil
}

func (t *trial) subscribeStalled(ctx context.Context, key string) (net.Conn, error) {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, stalledBuffer)
		})
	}}
	c, err := d.DialContext(ctx, "tcp", t.server.Public)
	if err != nil {
		return nil, err
	}
	codec := t.subject.subscriberCodec(&t.server.Target)
	first := codec.hello(key)
	if t, ok := codec.(interactiveCodec); ok {
		first = t.open()
	}
	_, err = c.Write(first)
	if err == nil {
		err = awaitSubscribed(c, codec, key)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// awaitSubscribed reads until the server says that c is subscribed to key.
func awaitSubscribed(c net.Conn, codec subscriberCodec, key string) error {
	buf := make([]byte, 0, 256)
	for {
		n, err := c.Read(buf[len(buf):cap(buf)])
		if err != nil {
			return err
		}
		buf = buf[:len(buf)+n]
		it, n, err := codec.next(buf)
		switch {
		case err != nil:
			return err
		case n > 0 && (it.kind == itemSubscribed || slices.ContainsFunc(it.more, func(extra item) bool { return extra.kind == itemSubscribed })):
			return nil
		case n > 0 && it.kind == itemOpened:
			if _, err := c.Write(codec.hello(key)); err != nil {
				return err
			}
		case n == 0 && len(buf) == cap(buf):
			return errors.New("what it says first is too long")
		}
		buf = append(buf[:0], buf[n:]...)
	}
}

// fillQueues pushes to key until the server has queued messages for n connections.
func (t *trial) fillQueues(ctx context.Context, key string, n int) error {
	payload := bytes.Repeat([]byte("1"), stalledPayload)
	waits := float64(n) * stalledQueue
	for range stalledPushes {
		held, err := t.bufferedBytes(ctx)
		if err != nil {
			return err
		}
		if held >= waits {
			return nil
		}
		target := "http://" + t.server.Admin + "/v1/push/" + url.PathEscape(key) + "?expire=0"
		if _, err := fetchOK(ctx, http.MethodPost, target, payload); err != nil {
			return err
		}
	}
	return errors.New("stalled subscribers take all that is pushed")
}

// stalledQueue is the minimum number of bytes that a node holds for a connection with queued
// messages.
const stalledQueue = 100

// bufferedBytes returns the number of bytes that the node holds for connections.
func (t *trial) bufferedBytes(ctx context.Context) (held float64, err error) {
	metrics, err := fetchOK(ctx, http.MethodGet, "http://"+t.server.Ops+"/metrics", nil)
	for line := range strings.Lines(string(metrics)) {
		if value, ok := strings.CutPrefix(line, "gopush_memory_bytes "); ok {
			held, _ = strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return held, err
}
