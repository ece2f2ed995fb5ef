package memory_test

import (
	"fmt"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

func TestVersionsTakeLittleSpace(t *testing.T) {
	t.Parallel()
	const n = 10_000
	for _, c := range []struct{ versionsPerName, maxBytes int64 }{{n, 12 * n}, {2, 16 << 10}} {
		s := memory.New(memory.Config{MaxStoredPerKey: 4})
		for i := range int64(n) {
			meta := &message.Meta{Name: fmt.Sprint(i / c.versionsPerName)}
			m := message.Message{Key: "k", ID: i + 1, Prev: i, Expires: message.Never, Meta: meta}
			if err := s.Append(t.Context(), []store.Entry{{Message: m, Replaces: true}})[0]; err != nil {
				t.Fatal(err)
			}
		}
		if free, capacity := s.Space(); capacity-free > c.maxBytes {
			t.Errorf("%+v: the key takes %d bytes", c, capacity-free)
		}
		_, err := s.Delete(t.Context(), "k")
		if free, capacity := s.Space(); err != nil || capacity-free > 400 {
			t.Errorf("%+v: the deleted key takes %d bytes, want only its record: %v", c, capacity-free, err)
		}
	}
}
