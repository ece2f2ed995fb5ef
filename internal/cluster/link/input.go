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
	// a buffer below this size, which can only come from the caller of Accept, is replaced
	minRead     = 16 << 10
	missedBeats = 3 // a link is down after this many beats without input
	perBeat     = 4 // periodic checks per beat
)

var (
	errSilent    = errors.New("silent")
	errMalformed = errors.New("malformed")
	errEnded     = errors.New("the other end closed it")
)

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMalformed, fmt.Sprintf(format, args...))
}

// input reads frames from a connection. It is owned by the reading goroutine.
type input struct {
	conn  net.Conn
	parse func(args [][]byte, buf []byte, lim resp.Limits) ([][]byte, int, error)
	lim   resp.Limits
	beat  time.Duration

	buf        []byte // buf[start:end] is not parsed yet
	start, end int
	args       [][]byte
	deadline   time.Time // current read deadline of conn
	said       []byte    // the Hello that this node sent in the handshake
	visits     bool      // true if the connection only checks which process answers
	bond       bond      // the parties and the secret that the handshake established
	quiet      int       // consecutive reads that timed out, each after beat/perBeat
}

// next returns the next complete frame, or nil. The frame is valid until fill is called.
func (in *input) next() ([][]byte, error) {
	args, n, err := in.parse(in.args, in.buf[in.start:in.end], in.lim)
	if err != nil {
		return nil, malformed("%v", err)
	}
	in.args = args
	if in.start += n; n == 0 {
		return nil, nil
	}
	return args, nil
}

// fill reads the available input into the buffer, and waits at most beat/perBeat for some to
// arrive. It returns errEnded if the peer has closed the connection, an error that wraps errSilent
// if the peer has been silent for too long, or the connection's error.
//
// Silence is measured by counting reads that time out. The clock would be misleading, because this
// process may have been suspended.
func (in *input) fill() error {
	in.makeRoom()
	now := time.Now()
	if in.deadline.Sub(now) < in.beat/(2*perBeat) {
		in.deadline = now.Add(in.beat / perBeat)
		in.conn.SetReadDeadline(in.deadline)
	}
	n, err := in.conn.Read(in.buf[in.end:])
	if in.end += n; n > 0 {
		in.quiet = 0
		return nil
	}
	if err == nil {
		return io.ErrNoProgress
	}
	if err == io.EOF {
		return errEnded
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if in.quiet++; in.quiet >= missedBeats*perBeat {
		return fmt.Errorf("%w: nothing came for %v", errSilent, missedBeats*in.beat)
	}
	return nil
}

// missed returns the number of beats without input, and whether the last read increased it.
func (in *input) missed() (n int, more bool) {
	return in.quiet / perBeat, in.quiet > 0 && in.quiet%perBeat == 0
}

// makeRoom moves the unparsed bytes to the start of the buffer, and resizes the buffer if needed.
func (in *input) makeRoom() {
	left, most := in.end-in.start, in.lim.MaxBytes+readBytes
	switch {
	case left == 0 && len(in.buf) != readBytes || len(in.buf) < minRead:
		fresh := make([]byte, max(readBytes, 2*left))
		copy(fresh, in.buf[in.start:in.end])
		in.buf = fresh
	case left > len(in.buf)/2 && len(in.buf) < most:
		bigger := make([]byte, min(2*len(in.buf), most))
		copy(bigger, in.buf[in.start:in.end])
		in.buf = bigger
	case in.start > 0:
		copy(in.buf, in.buf[in.start:in.end])
	}
	in.start, in.end = 0, left
}
