package gateway

import (
	"testing"
	"time"
)

// The loop's clock stands still only while the requests of one read are started.
func TestTheClockGoesOnAfterARead(t *testing.T) {
	t.Parallel()
	p := newPublisher(t)
	p.feed(request("/1", 0) + request("/2", 0))
	before := p.loop.seconds()

	p.loop.start = p.loop.start.Add(-time.Minute)
	if got := p.loop.seconds(); got < before+60 {
		t.Errorf("a minute after second %d, the clock shows %d", before, got)
	}
}
