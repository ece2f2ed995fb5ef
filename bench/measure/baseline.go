package measure

import (
	"context"
	"encoding/binary"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire"
)

// baseline is the baseline server in bench/floor.c, which shows the minimum cost of a broadcast.
// That file describes its protocol. Its subscribers receive the same frames that a node sends over
// TCP, regardless of their keys.
type baseline struct {
	program string // path of the server; "" means the program next to the gopush binary
}

const baselineName = "floor"

func (*baseline) name() string { return baselineName }

// isKeyless reports whether s is the baseline server, which sends every message to all subscribers.
func isKeyless(s subject) bool { return s.name() == baselineName }

func (f *baseline) start(ctx context.Context, _ serverOptions) (*process, error) {
	if f.program != "" {
		return start(ctx, "admin", f.program)
	}
	program, err := FindProgram(baselineName)
	if err != nil {
		return nil, err
	}
	return start(ctx, "admin", program)
}

func (*baseline) subscriberCodec(*Target) subscriberCodec { return tcpSubscriber{} }

func (*baseline) publisherCodec(*Target, int) publisherCodec { return &baselinePublisher{} }

// baselinePublisher encodes payloads into the frames that a node would send.
type baselinePublisher struct {
	lastID int64
}

func (*baselinePublisher) hello() []byte { return nil }

func (b *baselinePublisher) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for _, p := range batch {
		b.lastID = message.NextID(time.Now(), b.lastID)
		dst = wire.Variant(0).Append(dst, "", &message.Message{ID: b.lastID, Payload: p.payload})
	}
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst, 1
}

// parseReply consumes the byte that confirms that the batch was sent to all subscribers.
func (*baselinePublisher) parseReply(buf []byte) (n int, isReply bool, err error) {
	return min(1, len(buf)), len(buf) > 0, nil
}
