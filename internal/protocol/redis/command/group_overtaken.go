package command

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// A slow network or disk can delay XREADGROUP until its client has connected again, perhaps to
// another node, and has read its pending messages. The client would not learn of the messages that
// the delayed read takes afterwards. So a read tells the store when its client was last known to
// wait, and the store refuses the read if the consumer has been active since.
//
// A refusal does not prove that the client has left: several connections may share the name of a
// consumer, and the clocks of nodes differ. So the read is repeated until it times out, or until
// the gateway ends its blocking read. A command without BLOCK is repeated even if its client has
// closed its side, because programs such as nc do that and still read the reply.

// maxCheckedReads is how often a store may refuse the read of one key. After that, the consumer is
// evidently busy on other connections, and further checks could starve this one.
const maxCheckedReads = 2

// confirmWaiting reports whether the client still waits for the reply. If so, activity of the
// consumer up to the time t no longer makes the store refuse the read.
func (l *groupRead) confirmWaiting(t time.Time) bool {
	if l.hasEnded.Load() {
		return false
	}
	if t.After(l.read.AsOf) {
		l.read.AsOf = t
	}
	return true
}

// readNew delivers at most count new messages of key, with at most maxBytes bytes of payload. It
// delivers none if the read was overtaken and the client no longer waits.
func (l *groupRead) readNew(ctx context.Context, key string, count, maxBytes int) ([]message.Message, error) {
	for attempt := 1; ; attempt++ {
		read := l.read
		read.Key, read.Count, read.MaxBytes = key, count, maxBytes
		if attempt > maxCheckedReads {
			read.AsOf = time.Time{}
		}
		found, err := l.groups.ReadGroup(ctx, read)
		overtaken, isOvertaken := errors.AsType[*message.OvertakenError](err)
		if !isOvertaken {
			return found, err
		}
		if !l.confirmWaiting(overtaken.Seen) {
			return nil, nil
		}
	}
}
