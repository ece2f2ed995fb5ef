package command

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// A slow network or disk can delay XREADGROUP until its client has connected again, perhaps to
// another node, and has read its pending messages. The client would not learn of the messages that
// the delayed read takes afterwards. So a read tells the store when its command arrived, and the
// store refuses it if the consumer has been seen since.
//
// A refusal does not prove that the client has left: several connections may share the name of a
// consumer, and the clocks of nodes differ. So the read is repeated while its client is connected.

// maxCheckedReads is how often a store may refuse the read of one key. After that, the consumer is
// evidently busy on other connections, and further checks could starve this one.
const maxCheckedReads = 2

// watchDisconnect is like Peer.WatchDisconnect, but also works for a call without a peer.
func (c *call) watchDisconnect() (hasLeft func() bool) {
	if c.peer == nil {
		return func() bool { return false }
	}
	return c.peer.WatchDisconnect()
}

// readNew delivers at most count new messages of key, with at most maxBytes bytes of payload. It
// delivers none if the read was overtaken and the client has left.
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
		if l.hasLeft() {
			return nil, nil
		}
		l.read.AsOf = overtaken.Seen
	}
}
