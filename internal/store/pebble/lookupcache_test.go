package pebble_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/store/pebble"
)

// TestAppendIgnoresOutdatedInfo checks that an append does not use an outdated record, which Info
// had cached before the previous append changed it. Appends to 5,000 other keys evict the current
// records from the store's other caches.
func TestAppendIgnoresOutdatedInfo(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem()})
	r, others := newRoundAppender("key", 200), newRoundAppender("other", 5000)
	for range 3 {
		others.append(t, s)
		if len(r.ids) < 2 {
			for _, key := range r.keys {
				if _, err := s.Info(t.Context(), key); err != nil {
					t.Fatalf("Info(%s): %v", key, err)
				}
			}
		}
		r.append(t, s)
	}
	r.check(t, "after the appends", s, len(r.ids))
	if n, err := s.CountKeys(t.Context()); n != 5200 || err != nil {
		t.Errorf("CountKeys = %d, %v, want 5200", n, err)
	}
}
