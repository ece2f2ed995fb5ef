package gateway

import (
	"strings"
	"testing"
)

func TestLargeFramesAreReused(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.subscribeWith(Join{Encoding: plain{}})

	buffers := map[*byte]bool{}
	for range 3 {
		f.pushColored(strings.Repeat("x", 16_000), "red", 0)
		f.turn()
		for _, b := range f.encoder.Spares.list {
			buffers[&b[:1][0]] = true
		}
	}
	if len(buffers) != 1 {
		t.Errorf("three messages have left %d spare buffers, want 1", len(buffers))
	}
}

func TestQueuedLargeFramesAreNotOverwritten(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: plain{}})
	f.turn()

	f.engine.full[c.fd] = true
	letters := []string{"x", "y", "z"}
	for _, letter := range letters {
		f.pushColored(strings.Repeat(letter, 16_000), "red", 0)
		f.turn()
	}
	for _, letter := range letters {
		if got := strings.Count(string(c.out.concat()), letter); got != 16_000 {
			t.Errorf("the output queue has %q %d times, want 16000", letter, got)
		}
	}
}

func TestSpareBuffersAreBounded(t *testing.T) {
	t.Parallel()
	var s spareBuffers
	for _, size := range []int{300_000, 300_000, 2 * maxSpareBuffers, 500_000, 400_000, 5000} {
		s.Put(make([]byte, size))
		total := 0
		for _, b := range s.list {
			total += cap(b)
		}
		if total > maxSpareBuffers || total != s.bytes {
			t.Fatalf("after a buffer of %d bytes, the list has %d bytes and counts %d", size, total, s.bytes)
		}
		if total == 0 {
			t.Fatalf("a buffer of %d bytes has displaced all others", size)
		}
	}
	if b := s.Take(16_000); len(b) != 0 || cap(b) < 16_000 || cap(b) > 32_000 {
		t.Errorf("Take(16000) has the length %d and the capacity %d", len(b), cap(b))
	}
}

func TestQueuedCompressedFrameKeepsNoLargeBuffer(t *testing.T) {
	t.Parallel()
	const size = 50_000
	f := newRedisLoop(t)
	c := f.addViewers(1, Join{Encoding: plain{}})
	f.engine.full[c.fd] = true
	f.pushColored(strings.Repeat("x", size), "red", 0)
	f.turn()
	if used := f.memory.Ledger.Total(); used == 0 || used > size/10 {
		t.Errorf("the queue uses %d bytes, want 1 to %d", used, size/10)
	}
}
