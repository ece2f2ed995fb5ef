package measure

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

// A chunk is a JSON string of 40 bytes. The mark lets a reader find the chunks in any framing.
//
//	"#STREAMSEQUENCEDUE"    with 8, 10 and 19 digits
const (
	chunkSize = 40
	chunkMark = `"#`

	chunkSeqOffset = len(chunkMark) + 8
	chunkDueOffset = chunkSeqOffset + seqDigits
)

// newChunk returns a chunk. The parameter "due" is a time of the monotonic clock.
func newChunk(stream int, seq int64, due time.Duration) (chunk [chunkSize]byte) {
	copy(chunk[:], chunkMark)
	putDigits(chunk[len(chunkMark):chunkSeqOffset], int64(stream))
	putDigits(chunk[chunkSeqOffset:chunkDueOffset], seq)
	putDigits(chunk[chunkDueOffset:chunkSize-1], int64(due))
	chunk[chunkSize-1] = '"'
	return chunk
}

// visitChunks calls visit for each chunk in text. It returns an error if a chunk is damaged or
// belongs to another stream.
func visitChunks(text []byte, stream int, visit func(receivedMessage)) error {
	for {
		i := bytes.Index(text, []byte(chunkMark))
		if i < 0 {
			return nil
		}
		text = text[i:]
		if len(text) < chunkSize {
			return fmt.Errorf("%w: %q", errMessage, text)
		}
		seq, _ := parseDigits(text[chunkSeqOffset:chunkDueOffset])
		due, _ := parseDigits(text[chunkDueOffset : chunkSize-1])
		if newChunk(stream, seq, time.Duration(due)) != [chunkSize]byte(text) {
			return fmt.Errorf("%w: %q", errMessage, text[:chunkSize])
		}
		visit(receivedMessage{seq: seq, key: stream, sent: time.Duration(due)})
		text = text[chunkSize:]
	}
}

// httpConn is a connection for HTTP/1.1 requests. It needs far less CPU time than an http.Client,
// which leaves more for the server.
type httpConn struct {
	addr string
	conn net.Conn
	in   *bufio.Reader
	out  []byte
	stop func() bool
}

// dialHTTPConn connects to addr. The connection is closed when ctx ends.
func dialHTTPConn(ctx context.Context, addr string) (*httpConn, error) {
	conn, err := net.DialTimeout("tcp", addr, replyTimeout)
	if err != nil {
		return nil, err
	}
	return &httpConn{addr: addr, conn: conn, in: bufio.NewReader(conn), stop: context.AfterFunc(ctx, func() { conn.Close() })}, nil
}

func (c *httpConn) close() {
	c.stop()
	c.conn.Close()
}

// send sends a request, and returns the response if it has a status of 2xx. Each of the headers
// must end with CRLF. The caller must read the body within a minute.
func (c *httpConn) send(method, path, headers string, body []byte) (*http.Response, error) {
	c.out = c.out[:0]
	for _, part := range []string{method, " ", path, " HTTP/1.1\r\nHost: ", c.addr, "\r\n", headers} {
		c.out = append(c.out, part...)
	}
	if method != http.MethodGet {
		c.out = append(strconv.AppendInt(append(c.out, "Content-Length: "...), int64(len(body)), 10), "\r\n"...)
	}
	c.out = append(append(c.out, "\r\n"...), body...)
	c.conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := c.conn.Write(c.out); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if resp.StatusCode/100 != 2 {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 300)) // The body only adds to the description.
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return resp, nil
}

// write is like send for a request to a JSON stream whose response has nothing of interest.
func (c *httpConn) write(method, path, headers string, body []byte) error {
	resp, err := c.send(method, path, "Content-Type: application/json\r\n"+headers, body)
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return err
}

// writeEach calls write concurrently for each stream, with a connection that nobody else is using.
func (s *durableServer) writeEach(ctx context.Context, streams int, write func(c *httpConn, stream int) error) error {
	const requestsInFlight = 64
	workers := min(streams, requestsInFlight)
	return runTogether(ctx, workers, func(ctx context.Context, first int) error {
		c, err := dialHTTPConn(ctx, s.server.Admin)
		if err != nil {
			return err
		}
		defer c.close()
		for i := first; i < streams && err == nil; i += workers {
			err = write(c, i)
		}
		return err
	})
}

// create creates the given number of empty streams.
func (s *durableServer) create(ctx context.Context, streams int) error {
	if s.usesPushes {
		return nil
	}
	return s.writeEach(ctx, streams, func(c *httpConn, i int) error { return c.write(http.MethodPut, s.appendPath(i), "", nil) })
}

// readFromStart reads a stream with catch-up requests up to its end, and returns the bodies.
func (s *durableServer) readFromStart(c *httpConn, stream int) ([]byte, error) {
	var all bytes.Buffer
	for offset := "-1"; ; {
		resp, err := c.send(http.MethodGet, s.appendPath(stream)+"?offset="+offset, "", nil)
		if err != nil {
			return nil, err
		}
		if _, err := all.ReadFrom(resp.Body); err != nil {
			return nil, err
		}
		if resp.Header.Get("Stream-Closed") == "true" || s.cannotClose && resp.Header.Get("Stream-Up-To-Date") == "true" {
			return all.Bytes(), nil
		}
		next := resp.Header.Get("Stream-Next-Offset")
		if next == offset {
			return nil, errors.New("a closed stream does not report its end")
		}
		offset = next
	}
}
