package ws

import (
	"compress/flate"
	"errors"
	"io"
	"slices"
)

// This file implements permessage-deflate (RFC 7692) without context takeover in either direction.
// Each message is compressed independently, so one compressed frame can be sent to every
// connection, and no connection needs its own compression window.

// flushMark is the end of a sync flush. The sender removes it from each message (section 7.2.1).
const flushMark = "\x00\x00\xff\xff"

// streamEnd is appended to a message before it is inflated. It consists of the flushMark that the
// sender removed and an empty final block, which ends the stream.
const streamEnd = flushMark + "\x01\x00\x00\xff\xff"

// compressionLevel is the fastest flate level that searches for matches. On JSON of 0.4 to 4 KiB it
// takes 50 to 85 % of the time of level 6, and its output is at most 5 % longer.
const compressionLevel = flate.BestSpeed

// Deflater compresses messages for AppendFrame and AppendMasked. Each event loop has its own. Its
// state, almost 1 MiB, is allocated on first use and then kept. The zero value is ready to use.
type Deflater struct {
	writer *flate.Writer
	out    sink
}

// Append compresses payload as one message and appends the result to dst.
func (d *Deflater) Append(dst, payload []byte) []byte {
	if d.writer == nil {
		// NewWriter fails only for an invalid level.
		d.writer, _ = flate.NewWriter(&d.out, compressionLevel)
	} else {
		d.writer.Reset(&d.out)
	}
	d.out.data = dst
	d.writer.Write(payload) // Writing to a sink cannot fail.
	d.writer.Flush()
	dst = d.out.data
	d.out.data = nil
	return dst[:len(dst)-len(flushMark)]
}

// sink is an io.Writer that appends to a slice.
type sink struct{ data []byte }

func (s *sink) Write(p []byte) (int, error) {
	s.data = append(s.data, p...)
	return len(p), nil
}

// inflater decompresses messages. Its state, about 40 KiB plus the buffer for the last message, is
// allocated on first use and then kept.
type inflater struct {
	reader io.Reader // also a flate.Resetter; nil until first use
	in     source
	out    []byte
}

// inflate decompresses data. The result is valid until the next call. If the message has more than
// limit bytes, the result has only its first limit+1 bytes, and the rest of data is not checked.
func (f *inflater) inflate(data []byte, limit int) ([]byte, error) {
	f.reset(data)
	err := f.readAll(limit)
	unread := f.in.data
	f.in.data = nil // The inflater must not keep the caller's buffer alive.

	// Only the empty block of section 7.2.3.4, a single zero byte, may follow a final block.
	hasExcess := len(unread) > 0 && string(unread) != "\x00"
	switch {
	case len(f.out) > limit:
		return f.out, nil
	case err != nil:
		return nil, &CloseError{Code: CloseInvalidData, Reason: "message is not deflated data"}
	case hasExcess:
		return nil, &CloseError{Code: CloseInvalidData, Reason: "data after the final block of deflated data"}
	}
	return f.out, nil
}

// inflateStart decompresses as much of a truncated message as possible, up to about limit bytes.
func (f *inflater) inflateStart(data []byte, limit int) []byte {
	f.reset(data)
	f.in.end = ""        // After truncated data, streamEnd would be read as a part of the message.
	_ = f.readAll(limit) // The error is expected, because the data is truncated.
	f.in.data = nil
	return f.out
}

func (f *inflater) reset(data []byte) {
	f.in = source{data: data, end: streamEnd}
	f.out = f.out[:0]
	if f.reader == nil {
		f.reader = flate.NewReader(&f.in)
		return
	}
	f.reader.(flate.Resetter).Reset(&f.in, nil) // Reset never returns an error.
}

// readAll inflates into f.out until the stream ends or f.out has more than limit bytes.
func (f *inflater) readAll(limit int) error {
	for len(f.out) <= limit {
		f.out = slices.Grow(f.out, min(limit+1-len(f.out), minRead))
		free := f.out[len(f.out):min(cap(f.out), limit+1)]
		n, err := f.reader.Read(free)
		f.out = f.out[:len(f.out)+n]
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// minRead is the free space, in bytes, that readAll provides for a read if the limit allows it.
const minRead = 512

// source supplies flate with the bytes of a message, followed by the string in the field end. It
// implements io.ByteReader, so that flate does not read ahead beyond a final block.
type source struct {
	data []byte
	end  string
}

func (s *source) ReadByte() (byte, error) {
	var c [1]byte
	_, err := s.Read(c[:])
	return c[0], err
}

func (s *source) Read(p []byte) (n int, err error) {
	if len(s.data) > 0 {
		n = copy(p, s.data)
		s.data = s.data[n:]
		return n, nil
	}
	n = copy(p, s.end)
	s.end = s.end[n:]
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}
