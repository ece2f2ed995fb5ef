//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"syscall"

	"github.com/coder/websocket"
)

// A viewer is a browser in a room. It offers compression, and does not answer pings.
type viewer struct {
	conn   *websocket.Conn
	socket *recorder

	transcript transcript
	end        error // why readComments has returned
}

// A recorder is a connection whose input can be recorded now, and decoded later. Thousands of
// viewers that decoded their messages as they arrive would take the processors from the server.
type recorder struct {
	*net.TCPConn
	recorded []byte // while this is not nil, Read returns only these bytes
}

// Read implements io.Reader.
func (r *recorder) Read(p []byte) (int, error) {
	if r.recorded == nil {
		return r.TCPConn.Read(p)
	}
	if len(r.recorded) == 0 {
		return 0, io.EOF
	}
	n := copy(p, r.recorded)
	r.recorded = r.recorded[n:]
	return n, nil
}

// record appends the input that has arrived to r.recorded, without waiting for more. It reports no
// errors, because a broken connection shows as missing messages.
func (r *recorder) record() {
	raw, err := r.SyscallConn()
	if err != nil {
		return
	}
	raw.Control(func(fd uintptr) {
		for {
			r.recorded = slices.Grow(r.recorded, 1)
			free := r.recorded[len(r.recorded):cap(r.recorded)]
			n, _ := syscall.Read(int(fd), free)
			r.recorded = r.recorded[:len(r.recorded)+max(n, 0)]
			if n < len(free) {
				return
			}
		}
	})
}

// connectViewer connects a user to a server, and waits until the user has subscribed to the key.
func (r *rig) connectViewer(s *subject, user, key string) (*viewer, error) {
	v := &viewer{socket: new(recorder)}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := newDialer().DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		v.socket.TCPConn = conn.(*net.TCPConn)
		return v.socket, nil
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial, TLSClientConfig: r.clientTLS()}}
	options := &websocket.DialOptions{HTTPClient: client, CompressionMode: websocket.CompressionContextTakeover}
	// The node sends joined frames to centrifuge-js only in browsers, so a viewer sends a browser's
	// User-Agent.
	options.HTTPHeader = http.Header{"User-Agent": {"Mozilla/5.0"}}

	var err error
	v.conn, _, err = websocket.Dial(r.ctx, "wss://"+s.public+sdkPath, options)
	if err != nil {
		return nil, err
	}
	v.conn.SetReadLimit(1 << 20) // Some clients refuse larger frames.

	commands := fmt.Appendf(nil, `{"connect":{"token":%q,"name":"js"},"id":1}`+"\n"+`{"subscribe":{"channel":%q},"id":2}`, r.signToken(user), key)
	if err := v.conn.Write(r.ctx, websocket.MessageText, commands); err != nil {
		return nil, err
	}
	for {
		_, frame, err := v.conn.Read(r.ctx)
		switch {
		case err != nil:
			return nil, err
		case bytes.Contains(frame, []byte(`"error"`)):
			return nil, fmt.Errorf("%s has sent %s", s.name, frame)
		case bytes.Contains(frame, []byte(`"id":2`)):
			return v, nil
		}
	}
}

var errWrongComment = errors.New("a comment is lost, duplicated or reordered")

// A transcript checks the comments that one viewer gets. The publishers take the comment numbers in
// turn, and only the comments of the same publisher must arrive in order.
type transcript struct {
	counts [roomPublishers]int // number of comments from each publisher
	total  int
}

// add checks the comments in a frame, and passes the number of each to onComment.
func (t *transcript) add(frame []byte, onComment func(number int)) error {
	// On a busy machine, the Centrifuge library ends subscriptions whose position it doubts.
	if bytes.Contains(frame, []byte(`"unsubscribe":`)) {
		return fmt.Errorf("the server has ended the subscription: %.200s", frame)
	}

	for {
		_, rest, isFound := bytes.Cut(frame, []byte(`"number":`))
		if !isFound {
			return nil
		}
		digits, rest, _ := bytes.Cut(rest, []byte(","))
		number, err := strconv.Atoi(string(digits))
		if err != nil {
			return err
		}

		publisher := number % roomPublishers
		if want := t.counts[publisher]*roomPublishers + publisher; number != want {
			return fmt.Errorf("%w: got %d instead of %d", errWrongComment, number, want)
		}
		t.counts[publisher]++
		t.total++
		onComment(number)
		frame = rest
	}
}

// readComments reads until the connection, the record or ctx ends, or until a comment is wrong. It
// passes the number of each comment to onComment.
func (v *viewer) readComments(ctx context.Context, onComment func(number int)) {
	var frame bytes.Buffer
	for v.end == nil {
		frame.Reset()
		if v.end = v.readFrame(ctx, &frame); v.end == nil {
			v.end = v.transcript.add(frame.Bytes(), onComment)
		}
	}
}

func (v *viewer) readFrame(ctx context.Context, frame *bytes.Buffer) error {
	_, reader, err := v.conn.Reader(ctx)
	if err != nil {
		return err
	}
	_, err = frame.ReadFrom(reader)
	return err
}

// check returns an error unless readComments has got that many comments, each once and in order.
func (v *viewer) check(count int) error {
	if v.transcript.total != count || errors.Is(v.end, errWrongComment) {
		return fmt.Errorf("after %d of %d comments: %w", v.transcript.total, count, v.end)
	}
	return nil
}
