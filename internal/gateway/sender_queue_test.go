package gateway

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/gateway/budget"
)

// In this model test, a queue must return its bytes in order and count them correctly. Chunks
// without messages and chunks that are being written do not count as pending.
func TestOutputQueueMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var q outputQueue
		var s budget.Ledger
		frames := &budget.Shared{Size: 100}
		var want []chunk
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				b := rapid.SliceOfN(rapid.Byte(), 1, 9).Draw(t, "bytes")
				messages := rapid.IntRange(0, 3).Draw(t, "messages")
				c := chunk{bytes: b, messages: int32(messages), own: uint32(cap(b))}
				if rapid.Bool().Draw(t, "shared") {
					c.own, c.shared = 0, frames
				}
				q.push(&s, c, false)
				want = append(want, c)
			},
			"lend": func(t *rapid.T) {
				limit := rapid.IntRange(0, 30).Draw(t, "most")
				got, waits := slices.Concat(q.takeForWriter(limit)...), allBytes(want)
				if !bytes.Equal(got, waits[:min(limit, len(waits))]) {
					t.Fatalf("lend(%d) of %q = %q", limit, waits, got)
				}
				for i := 0; i < len(want) && limit > 0; i++ {
					want[i].messages = 0
					limit -= len(want[i].bytes)
				}
			},
			"written": func(t *rapid.T) {
				all := allBytes(want)
				n := rapid.IntRange(0, len(all)).Draw(t, "n")
				if left := q.consume(&s, n); left != (n < len(all)) {
					t.Fatalf("written(%d) of %d bytes: left = %v", n, len(all), left)
				}
				for ; len(want) > 0 && n >= len(want[0].bytes); want = want[1:] {
					n -= len(want[0].bytes)
				}
				if n > 0 {
					want[0].bytes = want[0].bytes[n:]
				}
			},
			"": func(t *rapid.T) {
				size, messages, own, shared, total := 0, 0, 0, 0, int64(0)
				for _, c := range want {
					messages += int(c.messages)
					if c.messages > 0 {
						size += len(c.bytes)
					}
					own += int(c.own)
					if c.shared != nil {
						shared += len(c.bytes)
						total = int64(c.shared.Size)
					}
				}
				if q.own != own || q.shared != shared || s.Total() != total {
					t.Fatalf("the queue has %d own and %d shared bytes, and the ledger %d; want %d, %d and %d", q.own, q.shared, s.Total(), own, shared, total)
				}
				if got := allBytes(q.chunks); !bytes.Equal(got, allBytes(want)) || q.bytes != size || q.messages != messages {
					t.Fatalf("%q waits, %d bytes and %d messages count; want %q, %d and %d",
						got, q.bytes, q.messages, allBytes(want), size, messages)
				}
			},
		})
	})
}

func allBytes(chunks []chunk) (all []byte) {
	for _, c := range chunks {
		all = append(all, c.bytes...)
	}
	return all
}

func TestIterationOverAQueueCanStopEarly(t *testing.T) {
	t.Parallel()
	q, calls := outputQueue{chunks: []chunk{{bytes: []byte("a")}, {bytes: []byte("b")}}}, 0
	q.front(2)(func([]byte) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("the iteration has yielded %d chunks, want 1", calls)
	}
}

func TestHeldBackAnswerHidesNoUnreadMessage(t *testing.T) {
	t.Parallel()
	var q outputQueue
	q.push(new(budget.Ledger), chunk{bytes: []byte("message"), messages: 1}, false)
	q.countHeld(chunk{bytes: []byte("answer")}, true)
	if size, messages := q.unread(); size != len("message") || messages != 1 {
		t.Errorf("unread() = %d, %d; want %d, 1", size, messages, len("message"))
	}
}
