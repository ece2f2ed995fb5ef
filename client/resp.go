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

// respStream is the transport for TCP. See docs/reference/protocol.md, "Subscribe over TCP".
type respStream struct {
	stream
	limit int // maximum size of a message, in bytes
}

func (s *subscription) openRESP(conn net.Conn) (transport, error) {
	t := &respStream{stream: stream{Conn: conn}, limit: s.cfg.MaxMessageBytes}
	cmd := resp.AppendArray(nil, 6)
	for _, arg := range []string{
		"sub", s.cfg.Key, heartbeatSeconds(s.cfg.Heartbeat), s.cfg.Token, version, strconv.FormatInt(s.last, 10),
	} {
		cmd = resp.AppendBulk(cmd, arg)
	}
	return t, t.send(cmd)
}

func heartbeatSeconds(d time.Duration) string { return strconv.Itoa(int(d / time.Second)) }

func (t *respStream) next() (kind byte, data []byte, err error) {
	for {
		kind, data, n, err := resp.ParseReply(t.unused(), t.limit)
		if err != nil {
			if _, _, _, other := resp.ParseReply(t.unused(), math.MaxInt32); other == nil {
				err = tooLarge(err)
			}
			return 0, nil, err
		}
		if n > 0 {
			t.used += n
			return kind, data, nil
		}
		if err := t.fill(); err == io.EOF {
			return 0, nil, fmt.Errorf("closed by the server: %w", err)
		} else if err != nil {
			return 0, nil, err
		}
	}
}

// tooLarge adds the remedy to the error for a message above Config.MaxMessageBytes.
func tooLarge(err error) error {
	return fmt.Errorf("%w: raise Config.MaxMessageBytes, or this fails again until the message has expired", err)
}

func (t *respStream) beat() error { return t.send([]byte{'h'}) }
