package test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// soak is a load of clients that repeatedly connect to a node and disconnect. The messages of each
// key are numbered from 1, so every client can detect missing ones.
type soak struct {
	n       *node
	devices []*device
	rest    time.Duration            // the longest pause of a participant between two actions
	pushed  map[string]*atomic.Int64 // by key: the last number that was pushed

	visits, messages atomic.Int64

	mu       sync.Mutex
	problems []string // guarded by mu; the first few
}

// These are the keys of a soak other than the clients' own keys.
const (
	toAll   = "everybody" // the key for broadcasts
	toSlack = "slack"     // gets more messages than its subscribers read
)

// device is a client with its own key. It reconnects and fetches the messages that it missed.
type device struct {
	key  string
	mid  int64 // the ID of the last message that it has read
	last int64 // the number of that message

	// got is nil if the client tracks its own position. Otherwise the node tracks it in a consumer
	// group, and got holds the received numbers.
	got map[int64]bool
}

func newSoak(n *node, devices int) *soak {
	s := &soak{n: n, pushed: map[string]*atomic.Int64{toAll: new(atomic.Int64)}}
	for i := range devices / 2 {
		d := &device{key: fmt.Sprint("device", i)}
		if i%5 == 4 {
			d.got = map[int64]bool{}
		}
		s.devices = append(s.devices, d)
		s.pushed[d.key] = new(atomic.Int64)
	}
	return s
}

// start runs all participants until ctx ends. It closes ended when all of them have stopped.
func (s *soak) start(ctx context.Context) (ended chan struct{}) {
	var all sync.WaitGroup
	again := func(f func(ctx context.Context) error) {
		all.Go(func() {
			for ctx.Err() == nil {
				s.note(f(ctx))
				pause(ctx, time.Duration(rand.Float64()*float64(s.rest)))
			}
		})
	}
	for _, d := range s.devices {
		again(func(ctx context.Context) error { return s.visit(ctx, d) })
		again(func(ctx context.Context) error { return s.visit(ctx, &device{key: toAll, mid: -1}) })
	}
	const publishers = 4
	for p := range publishers {
		again(func(ctx context.Context) error { return s.publish(ctx, p, publishers) })
	}
	again(s.broadcast)
	again(s.flood)
	again(s.kick)
	for range 4 {
		again(s.stare)
		again(s.babble)
	}
	ended = make(chan struct{})
	go func() { all.Wait(); close(ended) }()
	return ended
}

// note records err unless it is nil.
func (s *soak) note(err error) {
	if err == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.problems) < 20 {
		s.problems = append(s.problems, err.Error())
	}
}

func (s *soak) check(t *testing.T) {
	t.Helper()
	for _, p := range s.problems {
		t.Error(p)
	}
	if s.visits.Load() == 0 || s.messages.Load() == 0 {
		t.Errorf("%d visits and %d messages, want many", s.visits.Load(), s.messages.Load())
	}
}

// finish makes every client read its remaining messages. The pushes must have stopped.
func (s *soak) finish() {
	for _, d := range s.devices {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		last := s.pushed[d.key].Load()
		s.note(s.readUpTo(ctx, d, last))
		cancel()
		if d.last != last {
			s.note(fmt.Errorf("%s has read up to message %d in the end, want %d", d.key, d.last, last))
		}
	}
}

// visit connects d with a random protocol, reads for a random time, and disconnects in a random
// way.
func (s *soak) visit(ctx context.Context, d *device) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(rand.IntN(1000))*time.Millisecond)
	defer cancel()
	return s.readUpTo(ctx, d, 1<<62)
}

// readUpTo reads messages for d until it has the number last, the node closes the connection, or
// ctx ends.
func (s *soak) readUpTo(ctx context.Context, d *device, last int64) error {
	switch {
	case d.got != nil:
		return s.readGroup(ctx, d, last)
	case d.key != toAll && rand.IntN(4) == 0:
		return s.readStream(ctx, d, last)
	case d.key == toAll && rand.IntN(4) == 0:
		return s.watch(ctx)
	}
	r, err := s.open(d)
	if err != nil {
		return err
	}
	defer r.leave()
	defer context.AfterFunc(ctx, func() { r.SetReadDeadline(time.Unix(1, 0)) })()
	s.visits.Add(1)
	for d.last < last {
		text, err := r.next()
		if err != nil {
			return nil // The message numbers will show whether anything was lost.
		}
		if err := s.take(d, text); err != nil {
			return err
		}
	}
	return nil
}

// take checks that text is the next message for d, and records it.
func (s *soak) take(d *device, text string) error {
	if text == "+h\r\n" {
		return nil
	}
	var m legacyMessage
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		return fmt.Errorf("%s was told %.60q", d.key, text)
	}
	number, err := strconv.ParseInt(string(m.Msg), 10, 64)
	if err != nil || m.Mid <= d.mid || number != d.last+1 && d.last > 0 || number != 1 && d.last == 0 && d.key != toAll {
		return fmt.Errorf("%s got message %s with mid %d after message %d with mid %d", d.key, m.Msg, m.Mid, d.last, d.mid)
	}
	d.mid, d.last = m.Mid, number
	s.messages.Add(1)
	return nil
}

// reader is a subscriber's end of a connection.
type reader struct {
	*net.TCPConn
	r  *bufio.Reader
	ws bool
}

// open subscribes to the key of d, randomly over RESP or WebSocket. A client with its own key
// resumes after its last message ID.
func (s *soak) open(d *device) (*reader, error) {
	c, err := net.DialTimeout("tcp", s.n.public[0], patience)
	if err != nil {
		return nil, err
	}
	r := &reader{c.(*net.TCPConn), bufio.NewReader(c), rand.IntN(2) == 0}
	resume := d.key != toAll
	switch mid := strconv.FormatInt(d.mid, 10); {
	case r.ws && resume:
		io.WriteString(c, handshake(d.key, "&ver=1&mid="+mid))
	case r.ws:
		io.WriteString(c, handshake(d.key, "&ver=1"))
	case resume:
		io.WriteString(c, command("sub", d.key, "60", "", "1", mid))
	default:
		io.WriteString(c, command("sub", d.key, "60", "", "1"))
	}
	if !r.ws {
		return r, nil
	}
	r.SetReadDeadline(time.Now().Add(patience))
	if resp, err := http.ReadResponse(r.r, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, errors.Join(fmt.Errorf("handshake for %s: %v", d.key, resp), err, c.Close())
	}
	return r, r.SetReadDeadline(time.Time{})
}

// next returns the next message or protocol reply.
func (r *reader) next() (string, error) {
	if r.ws {
		return r.frame()
	}
	line, err := r.r.ReadString('\n')
	if err != nil || !strings.HasPrefix(line, "$") {
		return line, err
	}
	size, err := strconv.Atoi(strings.TrimSpace(line[1:]))
	if err != nil {
		return line, nil
	}
	return r.bytes(size, len("\r\n"))
}

// frame returns the payload of a short text frame. It returns io.EOF for any other frame.
func (r *reader) frame() (string, error) {
	head, err := r.bytes(2, 0)
	if err != nil {
		return "", err
	}
	if head[0] != fin|opText || head[1] > 125 {
		return "", io.EOF
	}
	return r.bytes(int(head[1]), 0)
}

// bytes returns the next n bytes and discards skip more bytes.
func (r *reader) bytes(n, skip int) (string, error) {
	b := make([]byte, n+skip)
	_, err := io.ReadFull(r.r, b)
	return string(b[:n]), err
}

// leave closes the connection in a random way.
func (r *reader) leave() {
	switch rand.IntN(4) {
	case 0:
		r.SetLinger(0) // Close will send a reset.
	case 1:
		r.CloseWrite()
	case 2:
		if r.ws {
			io.WriteString(r, closeFrame(1000, ""))
		}
	}
	r.Close()
}
