package streams

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// sendBatch appends a JSON array of the given size as a producer does.
func (s stream) sendBatch(seq string, size int) testkit.Response {
	s.t.Helper()
	return s.admin("POST", `["`+strings.Repeat("x", size-4)+`"]`, "Producer-Id", "p", "Producer-Epoch", "0", "Producer-Seq", seq)
}

func TestProducerMaySendFullBatches(t *testing.T) {
	t.Parallel()
	const largest = 3 << 20
	s := create(t, testkit.StartNode(t), "s")
	events := s.follow("")
	expect(t, s.sendBatch("0", largest), http.StatusOK, "")
	if _, data := nextEvent(events); strings.Count(data, "x") != largest-4 {
		t.Errorf("a live reader gets %d bytes, want %d", len(data), largest)
	}
	expect(t, s.sendBatch("0", largest), http.StatusNoContent, "")
	if got := s.public("GET", ""); len(got.Body) != largest {
		t.Errorf("a later reader gets %d bytes, want %d", len(got.Body), largest)
	}
	expect(t, s.sendBatch("1", largest+1), http.StatusRequestEntityTooLarge, "max_message_bytes")
	expect(t, s.admin("POST", strings.Repeat("1", 1<<20+1)), http.StatusRequestEntityTooLarge, "max_message_bytes")
}

func TestLoweredLimitAppliesToBatches(t *testing.T) {
	t.Parallel()
	s := create(t, testkit.StartNode(t, "--max-message-bytes", "2KiB"), "s")
	expect(t, s.sendBatch("0", 2049), http.StatusRequestEntityTooLarge, "max_message_bytes")
	expect(t, s.sendBatch("0", 2048), http.StatusOK, "")
}
