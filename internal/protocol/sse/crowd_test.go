package sse

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func epoch() time.Time { return time.Unix(1e9, 0) }

// defaultRate is the default of the setting live_refresh_rate, with which a page takes timePerPage.
const (
	defaultRate = 25
	timePerPage = time.Second / defaultRate
)

func newCrowd(nodes int) *Crowd {
	return NewCrowd(func() int { return nodes }, func() int { return defaultRate })
}

func joinPages(c *Crowd, count int, keys ...string) (pages []*page) {
	for range count {
		pages = append(pages, c.join(keys, 0))
	}
	return pages
}

func TestSpreadIsCoarse(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ pages, nodes, wantPages int }{
		{16, 1, 0}, {17, 1, 32}, {513, 1, 1024}, {1024, 1, 1024}, {20_000, 1, 15_000}, {5, 10, 0}, {100, 10, 1024},
	} {
		c := newCrowd(tt.nodes)
		joinPages(c, tt.pages, "a")
		if got, want := c.addSignal("a", 1, epoch()), (turn{spread: time.Duration(tt.wantPages) * timePerPage}); got != want {
			t.Errorf("%d pages on each of %d nodes get %+v, want %+v", tt.pages, tt.nodes, got, want)
		}
	}
}

func TestSpreadFollowsTheRate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ rate, pages, wantUnits int }{
		{1, 16, 0}, {1, 17, 512}, {1, 1000, 15_000}, {10, 100, 256}, {1000, 640, 0}, {1000, 641, 32}, {1000, 20_000, 512},
	} {
		c := NewCrowd(func() int { return 1 }, func() int { return tt.rate })
		joinPages(c, tt.pages, "a")
		if got, want := c.addSignal("a", 1, epoch()).spread, time.Duration(tt.wantUnits)*spreadUnit; got != want {
			t.Errorf("at %d pages a second, %d pages get the spread %v, want %v", tt.rate, tt.pages, got, want)
		}
	}
}

func TestPagesThatKeepWaitingAreAProblemUntilTheRateIsRaised(t *testing.T) {
	t.Parallel()
	rate, now, id := defaultRate, epoch(), int64(0)
	c := NewCrowd(func() int { return 1 }, func() int { return rate })
	for i := range 2000 {
		joinPages(c, 1, fmt.Sprint(i))
	}
	// signal changes the pages' own keys at an even pace, and returns the last spread.
	signal := func(perSecond, seconds int) (spread time.Duration) {
		for range perSecond * seconds {
			now, id = now.Add(time.Second/time.Duration(perSecond)), id+1
			spread = c.addSignal(fmt.Sprint(id%2000), id, now).spread
		}
		return spread
	}

	if spread := signal(25, 90); spread != 0 || c.errAt(now) != nil {
		t.Errorf("at the allowed rate, the spread is %v, and the problem %v", spread, c.errAt(now))
	}
	if spread := signal(50, 55); spread == 0 || c.errAt(now) != nil {
		t.Errorf("after 55 s at twice the rate, the spread is %v, and the problem %v", spread, c.errAt(now))
	}
	signal(50, 10)
	if err := c.errAt(now); err == nil || !strings.Contains(err.Error(), "live_refresh_rate") {
		t.Errorf("after 65 s at twice the rate, the problem is %v", err)
	}
	rate = 200
	if spread := signal(50, 120); spread != 0 || c.errAt(now) != nil {
		t.Errorf("with a higher rate, the spread is %v, and the problem %v", spread, c.errAt(now))
	}
}

func TestCrowdsWithBreaksAreNoProblem(t *testing.T) {
	t.Parallel()
	c := newCrowd(1)
	joinPages(c, 100, "a") // They need 4 seconds.
	for i := range 50 {
		now := epoch().Add(time.Duration(i) * 5 * time.Second)
		if c.addSignal("a", int64(i+1), now); c.errAt(now) != nil {
			t.Fatalf("signal %d causes the problem %v", i, c.errAt(now))
		}
	}
}

func TestNodesShareTheBackendsTime(t *testing.T) {
	t.Parallel()
	for nodes, wantsTurns := range map[int]bool{1: false, 3: true} {
		c, last := newCrowd(nodes), turn{}
		for i := range 200 { // Each node signals 20 pages in a second.
			key := fmt.Sprint(i)
			joinPages(c, 1, key)
			last = c.addSignal(key, 1, epoch().Add(time.Duration(i)*50*time.Millisecond))
		}
		if (last.spread > 0) != wantsTurns {
			t.Errorf("with %d nodes, the last page gets %+v", nodes, last)
		}
	}
}

func TestReturningPagesWaitOnlyInACrowd(t *testing.T) {
	t.Parallel()
	c, last := newCrowd(1), time.Duration(0)
	pages := joinPages(c, 1000, "a")
	for _, p := range pages {
		last = c.addReturn(p, epoch())
	}
	if want := 1024 * timePerPage; last != want {
		t.Errorf("return 1,000 gets %v, want %v", last, want)
	}
	if got := c.addReturn(pages[0], epoch().Add(time.Minute)); got != 0 {
		t.Errorf("a return after the crowd gets %v, want 0", got)
	}
}

func TestOnlyManySignalledPagesDelayAQuietKey(t *testing.T) {
	t.Parallel()
	now := epoch()
	for name, disturb := range map[string]func(c *Crowd, i int){
		"a busy key of the site": func(c *Crowd, i int) { c.addSignal("site", int64(i+101), now) },
		"a page with many keys":  func(c *Crowd, i int) { c.addSignal(fmt.Sprint("overview", i%200), int64(i+1), now) },
		"a client that reconnects to a busy key": func(c *Crowd, i int) {
			p := c.join([]string{"busy"}, int64(i))
			c.addReturn(p, now)
			c.addSignal("busy", int64(i+1), now)
			c.leave(p, now)
		},
		"a client that polls again and again": func(c *Crowd, i int) {
			at, keys := now.Add(time.Duration(i-1000)*time.Second), []string{"busy", fmt.Sprint("any", i)}
			p := c.join(keys, int64(i))
			c.addReturn(p, at)
			c.addSignal("busy", int64(i+1), at)
			c.pause(p, at)
		},
		"a client that reads old signals of other pages": func(c *Crowd, i int) {
			key := fmt.Sprint("team", i%100)
			c.addSignal(key, int64(i/100), now)
		},
	} {
		c := newCrowd(1)
		var overview []string
		for i := range 200 {
			overview = append(overview, fmt.Sprint("overview", i))
		}
		c.join(overview, 0)
		for i := range 1000 {
			c.join([]string{"site", fmt.Sprint("team", i%100)}, 100)
		}
		quiet := joinPages(c, 5, "site", "quiet")
		joinPages(c, 30, "medium")

		for i := range 1000 {
			disturb(c, i)
		}
		if got, back := c.addSignal("quiet", 1, now), c.addReturn(quiet[0], now); got != (turn{}) || back != 0 {
			t.Errorf("after %s, a quiet key gets %+v, and a returning page %v", name, got, back)
		}
		if got := c.addSignal("medium", 1, now); got.spread > 64*timePerPage {
			t.Errorf("after %s, a key with 30 pages gets %+v", name, got)
		}
	}
}

func TestCrowdForgetsPagesThatHaveLeft(t *testing.T) {
	t.Parallel()
	c := newCrowd(1)
	pages := joinPages(c, 100, "a", "b")
	c.addSignal("a", 1, epoch())
	for _, p := range pages[:90] {
		c.leave(p, epoch())
	}
	if got := c.addSignal("b", 2, epoch()); got != (turn{}) {
		t.Errorf("the remaining ten pages get %+v", got)
	}

	for _, p := range pages[90:] {
		c.leave(p, epoch())
	}
	if len(c.keys) != 0 || c.pages != 0 {
		t.Errorf("the crowd still has %d keys and %d pages", len(c.keys), c.pages)
	}
}

func TestPageKeepsItsPlaceOnlyBetweenTwoPolls(t *testing.T) {
	t.Parallel()
	c, keys := newCrowd(1), []string{"a", "b"}
	for _, p := range joinPages(c, 100, keys...) {
		c.pause(p, epoch())
	}
	if c.resume(keys[:1], epoch()) != nil {
		t.Error("a poll for other keys has got a place")
	}

	soon, late := epoch().Add(maxPollPause/2), epoch().Add(maxPollPause)
	c.pause(c.resume(keys, soon), soon)
	if got := c.addSignal("a", 1, soon); got.spread != 128*timePerPage {
		t.Errorf("between their polls, 100 pages get %+v", got)
	}

	p := c.resume(keys, late)
	if p == nil || c.pages != 1 {
		t.Fatalf("the crowd has %d pages, want only the one that has polled again", c.pages)
	}
	c.leave(p, late)
	if c.spreadOfAll(late.Add(maxPollPause)); len(c.keys)+len(c.paused)+len(c.pauses) > 0 {
		t.Errorf("the crowd still has %d keys and %d pauses", len(c.keys), len(c.pauses))
	}
}

// This test is meant for the race detector: each event loop calls the Crowd.
func TestCrowdServesManyGoroutines(t *testing.T) {
	t.Parallel()
	c := newCrowd(2)
	var loops sync.WaitGroup
	for loop := range 4 {
		loops.Go(func() {
			for i := range 500 {
				now, keys := epoch().Add(time.Duration(i)*timePerPage), []string{"site", fmt.Sprint(i % 7)}
				p := c.resume(keys, now)
				if p == nil {
					p = c.join(keys, 0)
				}
				c.addReturn(p, now)
				c.addSignal("site", int64(i), now)
				c.LastDelay("site")
				c.countWaiting(now)
				if loop%2 == 0 {
					c.pause(p, now)
				} else {
					c.leave(p, now)
				}
			}
		})
	}
	loops.Wait()

	if c.spreadOfAll(epoch().Add(time.Hour)); len(c.keys) != 0 || c.pages != 0 {
		t.Errorf("the crowd still has %d keys and %d pages", len(c.keys), c.pages)
	}
}

func TestLastDelayCoversConsecutiveSignals(t *testing.T) {
	t.Parallel()
	c := newCrowd(1)
	joinPages(c, 10, "a")
	c.addSignal("a", 1, epoch())
	more := joinPages(c, 10, "a")
	c.addSignal("a", 2, epoch())
	c.addSignal("a", 3, epoch())
	for _, p := range more {
		c.leave(p, epoch())
	}
	c.addSignal("a", 4, epoch().Add(time.Minute))

	if got, want := c.LastDelay("a"), (Delay{2, 3, 32 * timePerPage}); got != want {
		t.Errorf("LastDelay = %+v, want %+v", got, want)
	}
}

// BenchmarkSignal measures what the Crowd adds to the encoding of a message.
func BenchmarkSignal(b *testing.B) {
	for _, pages := range []int{1, 10_000} {
		b.Run(fmt.Sprint(pages, " pages"), func(b *testing.B) {
			c, id := newCrowd(1), int64(0)
			joinPages(c, pages, "a")
			b.ReportAllocs()
			for b.Loop() {
				id++
				c.addSignal("a", id, time.Now())
			}
		})
	}
}
