package contract

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"gopush/internal/testkit"
)

// A link is a connection of a Client. A goroutine reads it, and records each frame: a WebSocket
// message, a RESP value, or a line of an HTTP response. The other clients of testkit do not fit
// here, because they read only on demand and treat a refusal as a failure of the test.
type link struct {
	c    *Client
	conn net.Conn // nil if the connection could not be opened

	// These fields are guarded by c.mu.
	frames   []string
	isClosed bool

	// requests counts the commands that the client has sent. One goroutine uses it at a time.
	requests int
}

// A receiver records the frames that arrive on a link, until the connection ends.
type receiver func(l *link, r *bufio.Reader)

// connect opens a connection that becomes the client's current one, and sends first.
func (c *Client) connect(first string, receive receiver) *link {
	l := c.dial(first, receive)
	c.update(func() { c.link, c.since = l, 0 })
	return l
}

// current returns the client's current connection, or nil.
func (c *Client) current() *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.link
}

// dial opens a connection and sends first.
func (c *Client) dial(first string, receive receiver) *link {
	conn, err := net.DialTimeout("tcp", c.Addr, testkit.WaitTimeout)
	if err != nil {
		c.t.Error(err)
		return &link{c: c, isClosed: true}
	}
	l := &link{c: c, conn: conn}
	// Thousands of connections would otherwise keep their ports for a minute after they are closed.
	_ = conn.(*net.TCPConn).SetLinger(0)
	c.update(func() {
		if c.unread >= 0 {
			_ = conn.(*net.TCPConn).SetReadBuffer(64 << 10)
		}
		c.links = append(c.links, l)
		if c.isClosed {
			l.close()
		}
	})
	l.write(first)
	c.tasks.Go(func() {
		receive(l, bufio.NewReader(l))
		c.update(l.close)
	})
	return l
}

// close closes the connection. The caller holds c.mu.
func (l *link) close() {
	l.isClosed = true
	l.conn.Close()
}

// write ignores errors, because the receiver notices that the connection has ended.
func (l *link) write(s string) {
	if l.conn != nil {
		_, _ = io.WriteString(l.conn, s)
	}
}

// Read reads from the connection, and blocks while the client is stalled.
func (l *link) Read(p []byte) (int, error) {
	c := l.c
	c.mu.Lock()
	for c.unread == 0 && !l.isClosed {
		c.changed.Wait()
	}
	if c.unread > 0 {
		p = p[:min(len(p), c.unread)]
	}
	c.mu.Unlock()
	n, err := l.conn.Read(p)
	c.update(func() {
		if c.unread > 0 {
			c.unread = max(c.unread-n, 0)
		}
	})
	return n, err
}

func (l *link) record(frame string) { l.c.update(func() { l.frames = append(l.frames, frame) }) }

// length returns the number of frames so far.
func (l *link) length() int {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return len(l.frames)
}

// await returns the first frame from the index "from" on that is wanted, or "" if the connection
// ends without one. It calls isWanted once for each frame, in order. Client.Answer has the timeout.
func (l *link) await(from int, isWanted func(frame string) bool) string {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	for ; ; l.c.changed.Wait() {
		for ; from < len(l.frames); from++ {
			if isWanted(l.frames[from]) {
				return l.frames[from]
			}
		}
		if l.isClosed {
			return ""
		}
	}
}

// first waits for the first frame.
func (l *link) first() string { return l.await(0, func(string) bool { return true }) }

// isSuccess waits for the headers of an HTTP response, and reports whether its status is 2xx.
func (l *link) isSuccess() bool { return strings.HasPrefix(l.first(), "2") }

// finish waits for the end of an HTTP response, and reports whether its status is 2xx.
func (l *link) finish() bool {
	l.await(0, func(string) bool { return false })
	return l.isSuccess()
}

// httpRequest returns a request with the client's cookie and the given further header lines.
func (c *Client) httpRequest(method, target, body string, headers ...string) string {
	headers = append(headers, "Host: "+c.Addr, "Content-Length: "+strconv.Itoa(len(body)))
	if c.Cookie != "" {
		headers = append(headers, "Cookie: "+c.Cookie)
	}
	return fmt.Sprintf("%s %s HTTP/1.1\r\n%s\r\n\r\n%s", method, target, strings.Join(headers, "\r\n"), body)
}

// request sends an HTTP request with the client's token or cookie on a new connection.
func (c *Client) request(method, target, body string, headers ...string) *link {
	if c.token() != "" {
		headers = append(headers, "Authorization: Bearer "+c.token())
	}
	return c.connect(c.httpRequest(method, target, body, headers...), receiveHTTP(method, (*link).record))
}

// receiveHTTP records the status and the headers of a response as one frame, and passes each line
// of the body to handle.
func receiveHTTP(method string, handle func(l *link, line string)) receiver {
	return func(l *link, r *bufio.Reader) {
		if response, err := http.ReadResponse(r, &http.Request{Method: method}); err == nil {
			l.readResponse(response, handle)
		}
	}
}

func (l *link) readResponse(response *http.Response, handle func(l *link, line string)) {
	var err error
	l.record(fmt.Sprint(response.StatusCode, " ", response.Header))
	for body := bufio.NewReader(response.Body); err == nil; {
		var line string
		line, err = body.ReadString('\n')
		line = strings.TrimSpace(line)
		if line != "" {
			handle(l, line)
		}
	}
}

// openWebSocket opens a WebSocket, and waits for the response to the handshake, which is the first
// frame. It passes each line of each message to handle.
func (c *Client) openWebSocket(target string, handle func(l *link, line string)) *link {
	handshake := c.httpRequest("GET", target, "", "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: "+testkit.WSKey)
	l := c.connect(handshake, func(l *link, r *bufio.Reader) {
		response, err := http.ReadResponse(r, nil)
		if err != nil {
			return
		}
		l.record(response.Status)
		for response.StatusCode == http.StatusSwitchingProtocols {
			switch opcode, payload, err := readFrame(r); {
			case err != nil:
				return
			case opcode == testkit.OpClose:
				l.record("close " + payload)
				return
			case opcode == testkit.OpPing:
				l.write(testkit.MaskedFrame(testkit.FinBit|testkit.OpPong, payload))
			default:
				for line := range strings.Lines(payload) {
					handle(l, strings.TrimSpace(line))
				}
			}
		}
	})
	l.first()
	return l
}

// writeText sends a WebSocket message.
func (l *link) writeText(text string) {
	l.write(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, text))
}

// readFrame reads a frame of a server. See RFC 6455, section 5.2.
func readFrame(r *bufio.Reader) (opcode byte, payload string, err error) {
	head, err := readBytes(r, 2)
	if err != nil {
		return 0, "", err
	}
	length := int(head[1])
	if length >= 126 {
		var long [8]byte
		size := 2 + 6*(length-126)
		if _, err := io.ReadFull(r, long[8-size:]); err != nil {
			return 0, "", err
		}
		length = int(binary.BigEndian.Uint64(long[:]))
	}
	payload, err = readBytes(r, length)
	return head[0] & 0xf, payload, err
}

// readBytes reads exactly n bytes. Its buffer grows with the data, so a stalled client stays small.
func readBytes(r *bufio.Reader, n int) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err == nil && len(data) < n {
		err = io.ErrUnexpectedEOF
	}
	return string(data), err
}

// receiveRESP records each RESP2 value as a frame.
func receiveRESP(l *link, r *bufio.Reader) {
	for {
		value, err := readRESP(r)
		if err != nil {
			return
		}
		l.record(value)
	}
}

// readRESP returns the bytes of one RESP2 value.
func readRESP(r *bufio.Reader) (value string, err error) {
	if value, err = r.ReadString('\n'); err != nil {
		return "", err
	}
	n, _ := strconv.Atoi(strings.TrimSpace(value[1:])) // Only strings and arrays have a length.
	var part string
	if value[0] == '$' && n >= 0 {
		part, err = readBytes(r, n+len("\r\n"))
		return value + part, err
	}
	for ; value[0] == '*' && n > 0 && err == nil; n-- {
		part, err = readRESP(r)
		value += part
	}
	return value, err
}
