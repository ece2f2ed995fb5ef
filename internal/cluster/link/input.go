package link

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"gopush/internal/wire/resp"
)

const (
	readBytes = 64 << 10 // normal size of the read buffer
	// minRead is the smallest size of the read buffer, in bytes. A smaller buffer, which can only
	// come from the caller of Accept, is replaced.
	minRead        = 16 << 10
	maxMissedBeats = 3 // a link is down after this many heartbeat intervals without input
	checksPerBeat  = 4 // how often timeouts are checked per heartbeat interval
)

var (
	errSilent     = errors.New("silent")
	errMalformed  = errors.New("malformed")
	errPeerClosed = errors.New("the other end closed it")
)

func malformedError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMalformed, fmt.Sprintf(format, args...))
}

// input reads frames from a connection. It is owned by the reading goroutine.
type input struct {
	conn   net.Conn
	parse  func(args [][]byte, buf []byte, lim resp.Limits) ([][]byte, int, error)
	limits resp.Limits
	beat   time.Duration

	buf        []byte // buf[start:end] is not parsed yet
	start, end int
	args       [][]byte
	deadline   time.Time // current read deadline of conn
	timeouts   int       // consecutive reads that timed out, each after beat/checksPerBeat
}

// next returns the next complete frame, or nil. The frame is valid until fill is called.
func (in *input) next() ([][]byte, error) {
	args, n, err := in.parse(in.args, in.buf[in.start:in.end], in.limits)
	if err != nil {
		return nil, malformedError("%v", err)
	}
	in.args = args
	in.start += n
	if n == 0 {
		return nil, nil
	}
	return args, nil
}

// fill reads the available input into the buffer, and waits at most beat/checksPerBeat for some to
// arrive. It returns errPeerClosed if the peer has closed the connection, an error that wraps
// errSilent if the peer has been silent for too long, or the connection's error.
//
// Silence is measured by counting reads that time out. The clock would be misleading, because this
// process may have been suspended.
func (in *input) fill() error {
	in.growBuffer()
	now := time.Now()
	// Setting a deadline costs time, so a busy link keeps the old one until half of it has passed.
	if in.deadline.Sub(now) < in.beat/(2*checksPerBeat) {
		in.deadline = now.Add(in.beat / checksPerBeat)
		in.conn.SetReadDeadline(in.deadline)
	}
	n, err := in.conn.Read(in.buf[in.end:])
	in.end += n
	if n > 0 {
		in.timeouts = 0
		return nil
	}
	if err == nil {
		return io.ErrNoProgress
	}
	if err == io.EOF {
		return errPeerClosed
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	in.timeouts++
	if in.timeouts >= maxMissedBeats*checksPerBeat {
		return fmt.Errorf("%w: nothing came for %v", errSilent, maxMissedBeats*in.beat)
	}
	return nil
}

// missedBeats returns the number of heartbeat intervals without input, and reports whether the last
// read increased that number.
func (in *input) missedBeats() (n int, hasIncreased bool) {
	n = in.timeouts / checksPerBeat
	hasIncreased = in.timeouts > 0 && in.timeouts%checksPerBeat == 0
	return n, hasIncreased
}

// growBuffer makes room for the next read. It moves the unparsed bytes to the start of the buffer.
// The buffer doubles while a large frame arrives, and returns to its normal size once it is empty.
func (in *input) growBuffer() {
	left := in.end - in.start
	limit := in.limits.MaxBytes + readBytes // room for the largest frame and one more read
	canShrink := left == 0 && len(in.buf) != readBytes
	isTooSmall := len(in.buf) < minRead
	isMostlyFull := left > len(in.buf)/2

	switch {
	case canShrink || isTooSmall:
		fresh := make([]byte, max(readBytes, 2*left))
		copy(fresh, in.buf[in.start:in.end])
		in.buf = fresh
	case isMostlyFull && len(in.buf) < limit:
		bigger := make([]byte, min(2*len(in.buf), limit))
		copy(bigger, in.buf[in.start:in.end])
		in.buf = bigger
	case in.start > 0:
		copy(in.buf, in.buf[in.start:in.end])
	}
	in.start, in.end = 0, left
}

// setBuffered initializes the buffer with bytes that were already read from the connection.
func (in *input) setBuffered(b []byte) { in.buf, in.end = b, len(b) }
