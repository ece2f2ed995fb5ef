package legacyrpc

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// Errors that end a connection. Their texts appear only in debugging output, because net/rpc does
// not send them to the caller.
var (
	errTooLong = errors.New("message too long")
	errTypes   = errors.New("definitions of types that no call has")
	ErrStopped = errors.New("the node stops")

	errUntrusted = errors.New("the caller needs an API key now, which net/rpc cannot show")
)

const (
	// maxHeaderBytes is the maximum size of a call's header.
	maxHeaderBytes = 4 << 10
	// maxKeptBytes is the largest buffer that a connection keeps between messages.
	maxKeptBytes = 16 << 10
)

// frameReader reads gob messages from a connection and validates them before gob decodes them. It
// checks their declared length and their types. It is used by a single reading goroutine.
type frameReader struct {
	conn         net.Conn
	idleTimeout  time.Duration // timeout for the next call to begin
	stallTimeout time.Duration // timeout for a message to arrive completely
	in           *bufio.Reader

	maxBytes    int    // maximum size of the next message
	atCallStart bool   // the next message begins a call
	message     []byte // the part of buf that gob has not read yet
	buf         []byte
	bytesRead   int // total bytes of the messages read
	types       typeChecker
	err         error // the error that ended reading
	// closeReason is the metrics label for why the connection ended. Until a read fails, it is
	// BadValue: if the connection ends without a read error, gob must have failed to decode a
	// value.
	closeReason Reason

	stopped atomic.Bool
}

func newFrameReader(conn net.Conn, idle, stall time.Duration) *frameReader {
	return &frameReader{
		conn:         conn,
		idleTimeout:  idle,
		stallTimeout: stall,
		in:           bufio.NewReaderSize(conn, 4<<10),
		types:        newTypeChecker(),
		closeReason:  BadValue,
	}
}

// Read returns bytes of the current message, and reads the next message if none are left.
func (f *frameReader) Read(p []byte) (int, error) {
	if len(f.message) == 0 && !f.next() {
		return 0, f.err
	}
	n := copy(p, f.message)
	f.message = f.message[n:]
	return n, nil
}

// ReadByte implements io.ByteReader. Without it, gob would buffer the input and read ahead.
func (f *frameReader) ReadByte() (byte, error) {
	var b [1]byte
	_, err := io.ReadFull(f, b[:])
	return b[0], err
}

// next reads a message into buf, including its length prefix, and reports whether it succeeded.
func (f *frameReader) next() bool {
	if f.err != nil {
		return false
	}
	f.err = f.read()
	if f.err != nil {
		f.closeReason = f.classifyError()
		return false
	}
	f.message = f.buf
	return true
}

func (f *frameReader) read() error {
	if cap(f.buf) > maxKeptBytes {
		f.buf = nil
	}
	size, err := f.readLength()
	if err != nil {
		return err
	}
	head := len(f.buf)
	if err := f.readBody(size); err != nil {
		return unexpectedEOF(err)
	}
	f.bytesRead += len(f.buf)
	if !f.types.allows(f.buf[head:]) {
		return errTypes
	}
	return nil
}

// readLength reads the length prefix of the next message into buf, and returns its value.
func (f *frameReader) readLength() (int, error) {
	first, err := f.readFirstByte()
	if err != nil {
		return 0, err
	}
	more := uintBytes(first)
	if more > maxUintBytes {
		return 0, errTooLong
	}
	f.buf = append(f.buf[:0], first)
	for range more {
		b, err := f.in.ReadByte()
		if err != nil {
			return 0, unexpectedEOF(err)
		}
		f.buf = append(f.buf, b)
	}
	s := scanner{rest: f.buf}
	if size := s.uint(); size <= uint64(f.maxBytes) {
		return int(size), nil
	}
	return 0, errTooLong
}

// readFirstByte waits for the first byte of a message, and then sets the deadline for the rest.
func (f *frameReader) readFirstByte() (byte, error) {
	wait := f.stallTimeout
	if f.atCallStart {
		wait = f.idleTimeout
	}
	if err := f.setDeadline(wait); err != nil {
		return 0, err
	}
	first, err := f.in.ReadByte()
	switch {
	case err == nil:
		f.atCallStart = false
		return first, f.setDeadline(f.stallTimeout)
	case f.atCallStart:
		return 0, err
	}
	return 0, unexpectedEOF(err)
}

// readBody appends size bytes from the connection to buf. The buffer grows with the bytes that
// arrive, not with the declared size.
func (f *frameReader) readBody(size int) error {
	for size > 0 {
		at := len(f.buf)
		n := min(size, max(maxKeptBytes, at))
		if cap(f.buf)-at < n {
			f.buf = append(make([]byte, 0, at+n), f.buf...)
		}
		f.buf = f.buf[:at+n]
		if _, err := io.ReadFull(f.in, f.buf[at:]); err != nil {
			return err
		}
		size -= n
	}
	return nil
}

// setDeadline sets the read deadline to the given duration from now. It returns ErrStopped if
// frameReader.stop has been called.
func (f *frameReader) setDeadline(wait time.Duration) error {
	if err := f.conn.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	if f.stopped.Load() {
		return ErrStopped
	}
	return nil
}

// stop makes current and future reads fail. It may be called from any goroutine.
func (f *frameReader) stop() {
	f.stopped.Store(true)
	f.conn.SetReadDeadline(time.Unix(1, 0))
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF, for reads in the middle of a message.
func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// classifyError returns the metrics label for f.err, which has just been set.
func (f *frameReader) classifyError() Reason {
	switch {
	case f.stopped.Load():
		return Shutdown
	case f.err == io.EOF:
		return PeerClosed
	case errors.Is(f.err, errTooLong):
		return TooLong
	case errors.Is(f.err, errTypes):
		return BadTypes
	case errors.Is(f.err, os.ErrDeadlineExceeded) && f.atCallStart:
		return Idle
	case errors.Is(f.err, os.ErrDeadlineExceeded):
		return Stalled
	}
	return Failed
}
