package client

import (
	"bytes"
	"fmt"
	"strconv"

	"gopush/internal/message"
)

const noGap = -1 // value of subscription.reportedGap without a gap; lower than every message ID

// handleNotice handles a "+" reply, which is a heartbeat reply, a gap notice or a retry notice. It
// ignores unknown notices, which a newer server may send.
func (s *subscription) handleNotice(data []byte) error {
	if err := parseRetryNotice(data); err != nil {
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
	if from > s.reportedGap {
		s.reportGap(from)
	}
	return nil
}

// reportGap tells Config.OnGap that the messages after the last delivered message and before the
// given ID no longer exist.
func (s *subscription) reportGap(from int64) {
	s.reportedGap = from
	s.cfg.OnGap(Gap{After: message.FormatID(s.lastID), From: message.FormatID(from)})
}
