package sse

import (
	"testing"
	"time"
)

func TestStalePagesTakeTurns(t *testing.T) {
	t.Parallel()
	c, now := newCrowd(1), time.Now()
	var pages []*page
	for i := range 100 {
		pages = append(pages, c.join([]string{"other", "app"}, 0))
		c.attach(pages[i], uint64(i), now)
	}
	if conns := c.markStale([]string{"app", "unknown"}, now); len(conns) != len(pages) {
		t.Fatalf("%d pages are woken, want all", len(conns))
	}

	var spread time.Duration
	for _, p := range pages {
		var keys map[int]string
		if keys, spread = c.takeStale(p, now); len(keys) != 1 || keys[1] != "app" {
			t.Fatalf("a page is stale in %v, want only in its second key", keys)
		}
	}
	if spread < 100*timePerPage {
		t.Errorf("the last page has the spread %v, want the time for all pages", spread)
	}

	last := pages[len(pages)-1]
	c.markStale(nil, now)
	if keys, _ := c.takeStale(last, now.Add(spread-time.Millisecond)); keys != nil {
		t.Error("a page gets a further notice before its turn has ended")
	}
	if keys, _ := c.takeStale(last, now.Add(spread)); len(keys) != 2 {
		t.Errorf("after its turn, a page is stale in %v, want both keys", keys)
	}
}

func TestPageBetweenTwoPollsStaysStale(t *testing.T) {
	t.Parallel()
	c, now, keys := newCrowd(1), time.Now(), []string{"app"}
	p := c.join(keys, 0)
	if c.attach(p, 1, now) {
		t.Error("a new page is stale")
	}

	c.pause(p, now)
	c.markStale(keys, now)
	if !c.attach(c.resume(keys, now), 2, now) {
		t.Error("the next poll gets no notice")
	}
}
