package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"gopush/internal/base/sockerr"
	"gopush/internal/wire/resp"
)

// During the handshake, a connection has no queue and no heartbeats yet. One goroutine writes and
// reads a frame at a time, under a single deadline.

// setTimeout makes reads and writes fail after d or when ctx ends. The returned function removes
// the limit.
func (in *input) setTimeout(ctx context.Context, d time.Duration) (end func()) {
	in.conn.SetDeadline(time.Now().Add(d))
	longAgo := time.Unix(1, 0)
	stop := context.AfterFunc(ctx, func() { in.conn.SetDeadline(longAgo) })
	return func() {
		stop()
		in.conn.SetDeadline(time.Time{})
	}
}

// writeFrame writes a frame of words.
func (in *input) writeFrame(kind byte, words ...string) error {
	b := appendHeader(nil, kind, len(words))
	for _, w := range words {
		b = resp.AppendBulk(b, w)
	}
	_, err := in.conn.Write(b)
	return err
}

// anyLength makes expectFrame accept any number of elements.
const anyLength = 0

// expectFrame reads the next frame, whose first element must be the given word. The frame must have
// exactly n elements, unless n is anyLength.
func (in *input) expectFrame(word string, n int) ([][]byte, error) {
	args, err := in.readFrame()
	if err != nil {
		return nil, err
	}
	hasRightLength := n == anyLength || len(args) == n
	if string(args[0]) != word || !hasRightLength {
		return nil, fmt.Errorf("%w: %s is due", errHandshake, word)
	}
	return args, nil
}

// readFrame waits for the next frame. If the peer sends a refusal instead, that is the error.
func (in *input) readFrame() ([][]byte, error) {
	for {
		if args, err := in.nextOrRefusal(); args != nil || err != nil {
			return args, err
		}
		in.growBuffer()
		n, err := in.conn.Read(in.buf[in.end:])
		in.end += n
		if n == 0 && err != nil {
			return nil, fmt.Errorf("%w: %w", errHandshake, stableError(err))
		}
	}
}

// nextOrRefusal is like next, but also understands a refusal, which it returns as the error. It
// returns nil, nil if more input is needed.
func (in *input) nextOrRefusal() ([][]byte, error) {
	unparsed := in.buf[in.start:in.end]
	if bytes.HasPrefix(unparsed, []byte("-")) {
		_, line, n, err := resp.ParseReply(unparsed, maxHandshakeBytes)
		if n == 0 || err != nil {
			return nil, err
		}
		return nil, parseRefusal(string(line))
	}

	args, err := in.next()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHandshake, err)
	}
	return args, nil
}

// stableError removes the details of a read error that vary between attempts. Otherwise each
// attempt would be logged as a new error.
func stableError(err error) error {
	if sockerr.Is(err, syscall.ECONNRESET) {
		return io.EOF
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "read" {
		return op.Err // the inner error omits the addresses of the connection
	}
	return err
}
