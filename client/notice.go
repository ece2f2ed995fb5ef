package client

import (
	"bytes"
	"fmt"
	"strconv"

	"gopush/internal/message"
)

const noGap = -1 // lower than every message ID

// notice handles a "+" reply, which is a heartbeat reply, a gap notice or a retry notice. It
// ignores unknown notices, which a newer server may send.
func (s *subscription) notice(data []byte) error {
	if err := retryNotice(data); err != nil {
		return err
	}
	number, isGap := bytes.CutPrefix(data, []byte("g "))
	if !isGap {
		return nil
	}
	from, err := strconv.ParseInt(string(number), 10, 64)
	if err != nil || from < 0 {
		return fmt.Errorf("%w: gap notice %.64q", errProtocol, data)
	}
	if from > s.told {
		s.tellGap(from)
	}
	return nil
}

// tellGap reports to Config.OnGap that the messages between the last delivered message and the ID
// from no longer exist.
func (s *subscription) tellGap(from int64) {
	s.told = from
	s.cfg.OnGap(Gap{After: message.FormatID(s.last), From: message.FormatID(from)})
}
