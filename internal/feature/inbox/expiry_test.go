package inbox

import (
	"testing"
	"time"
)

func TestLatestExpiryCoversExactlyItsRange(t *testing.T) {
	f := newFixture(t)
	const last = 2 + 2*maxPageHeads
	f.push("k", 3*time.Hour, "")
	f.push("k", 2*time.Hour, "")
	f.push("k", time.Hour, make([]string, last-2)...)
	f.push("k", 4*time.Hour, "")
	for after, want := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Hour} {
		got, err := f.service.LatestExpiry(t.Context(), "k", int64(after), last)
		if want := f.now().Add(want).UnixMilli(); got != want || err != nil {
			t.Errorf("after the ID %d, LatestExpiry = %d, %v; want %d", after, got, err, want)
		}
	}
}
