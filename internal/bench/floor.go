package bench

import (
	"context"
	"encoding/binary"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire"
)

// floor is the baseline server in bench/floor.c, which shows the minimum cost of a broadcast. That
// file describes its protocol. Its subscribers receive the same frames that a node sends over TCP,
// regardless of their keys.
type floor struct {
	program string // "" means the program next to the gopush binary
}

const floorName = "floor"

func (*floor) name() string { return floorName }

// keyless reports whether s is the baseline server, which sends every message to all subscribers.
func keyless(s subject) bool { return s.name() == floorName }

func (f *floor) start(ctx context.Context, _ needs) (*process, error) {
	if f.program != "" {
		return start(ctx, "admin", f.program)
	}
	program, err := findProgram(floorName)
	if err != nil {
		return nil, err
	}
	return start(ctx, "admin", program)
}

func (*floor) dialect(*Target) dialect { return legacyRESP{} }

func (*floor) backend(*Target, int) backend { return &floorBackend{} }

// floorBackend encodes payloads into the frames that a node would send.
type floorBackend struct {
	mid int64
}

func (*floorBackend) hello() []byte { return nil }

func (b *floorBackend) pushes(dst []byte, batch []push) (out []byte, answers int) {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for _, p := range batch {
		b.mid = message.NextMid(time.Now(), b.mid)
		dst = wire.Variant(0).Append(dst, "", &message.Message{Mid: b.mid, Payload: p.payload})
	}
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst, 1
}

// answer consumes the byte that confirms that the batch was sent to all subscribers.
func (*floorBackend) answer(buf []byte) (n int, answered bool, err error) {
	return min(1, len(buf)), len(buf) > 0, nil
}
