package client

import (
	"fmt"
	"io"
	"math"
	"net"
	"strconv"
	"time"

	"gopush/internal/wire/resp"
)

// protocolVersion is the VERSION argument of the command "sub". This value asks the node to add the
// field "base64", with the exact bytes, to each message whose payload is not UTF-8.
const protocolVersion = "base64"

// respTransport is the transport for TCP. See docs/reference/protocol.md, "Subscribe over TCP".
type respTransport struct {
	bufferedConn
	limit int // maximum size of a message, in bytes
}

func (s *subscription) openRESP(conn net.Conn, token string) (transport, error) {
	t := &respTransport{Conn: conn, limit: s.cfg.MaxMessageBytes}
	cmd := resp.AppendArray(nil, 6)
	for _, arg := range []string{
		"sub", s.cfg.Key, heartbeatSeconds(s.cfg.Heartbeat), token, protocolVersion, strconv.FormatInt(s.lastID, 10),
	} {
		cmd = resp.AppendBulk(cmd, arg)
	}
	return t, t.send(cmd)
}

func heartbeatSeconds(d time.Duration) string { return strconv.Itoa(int(d / time.Second)) }

func (t *respTransport) next() (kind byte, data []byte, err error) {
	for {
		kind, data, n, err := resp.ParseReply(t.unparsed(), t.limit)
		if err != nil {
			if _, _, _, other := resp.ParseReply(t.unparsed(), math.MaxInt32); other == nil {
				err = tooLargeError(err)
			}
			return 0, nil, err
		}
		if n > 0 {
			t.parsed += n
			return kind, data, nil
		}
		if err := t.fill(); err == io.EOF {
			return 0, nil, fmt.Errorf("closed by the server: %w", err)
		} else if err != nil {
			return 0, nil, err
		}
	}
}

// tooLargeError adds the remedy to the error for a message above Config.MaxMessageBytes.
func tooLargeError(err error) error {
	return fmt.Errorf("%w: raise Config.MaxMessageBytes, or this fails again until the message has expired", err)
}

func (t *respTransport) sendHeartbeat() error { return t.send([]byte{'h'}) }
