package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
)

// Clients connect and disconnect while stored and unstored messages are pushed. None may miss a
// stored message, see a message twice or out of order, or get a false gap notice.
func TestResumeHasNoGapOrDuplicate(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const clients, pushers, each = 6, 4, 40
		g := start(t, engine, nil)
		first := g.push(t, "k", `"begin"`, time.Hour)

		// The map records whether each message is stored. Every client must see all stored
		// messages.
		stored := make(map[string]bool)
		for p := range pushers {
			for i := range each {
				stored[fmt.Sprint(p, " ", i)] = rand.IntN(3) > 0
			}
		}
		var pushing, receiving sync.WaitGroup
		for p := range pushers {
			pushing.Go(func() {
				for i := range each {
					name, expire := fmt.Sprint(p, " ", i), time.Duration(0)
					if stored[name] {
						expire = time.Hour
					}
					g.push(t, "k", fmt.Sprintf(`"%s %v %s"`, name, stored[name], strings.Repeat("x", rand.IntN(600))), expire)
				}
			})
		}
		for range clients {
			receiving.Go(func() {
				seen, err := follow(g.addr, first.ID)
				if err != nil {
					t.Error(err)
					return
				}
				checkSeen(t, seen, stored)
			})
		}
		pushing.Wait()
		g.push(t, "k", `"end"`, time.Hour)
		receiving.Wait()
	})
}

// follow receives messages of the key "k" until the message "end" arrives. It reconnects and
// resumes at random points.
func follow(addr string, messageID int64) (seen []string, err error) {
	stored := messageID
	// This is the maximum number of messages that the client reads before it reconnects.
	maxMessages := []int{3, 30, 300}[rand.IntN(3)]
	for {
		d, err := subscribe(addr, "k", messageID)
		if err != nil {
			return seen, err
		}
		for range 1 + rand.IntN(maxMessages) {
			m, prev, text, gap, err := d.next()
			switch {
			case err != nil:
				d.Close()
				return seen, err
			case gap:
				return seen, fmt.Errorf("unexpected gap notice after %d", messageID)
			case m <= messageID:
				return seen, fmt.Errorf("ID %d after %d", m, messageID)
			case prev > messageID && prev != stored:
				return seen, fmt.Errorf("message %d has prev %d, the last stored one seen is %d", m, prev, stored)
			}
			messageID = m
			if strings.Contains(text, "true") {
				stored = m
			}
			if text == "end" {
				d.Close()
				return seen, nil
			}
			seen = append(seen, text)
		}
		d.Close()
	}
}

// checkSeen checks that all stored messages were seen, none twice, each pusher's in order.
func checkSeen(t *testing.T, seen []string, stored map[string]bool) {
	t.Helper()
	next := make(map[int]int)
	missing := make(map[string]bool)
	for name, s := range stored {
		if s {
			missing[name] = true
		}
	}
	for _, text := range seen {
		var p, i int
		if _, err := fmt.Sscanf(text, "%d %d", &p, &i); err != nil {
			t.Fatalf("seen %.40q: %v", text, err)
		}
		if i < next[p] {
			t.Fatalf("pusher %d: saw %d after %d", p, i, next[p]-1)
		}
		next[p] = i + 1
		delete(missing, fmt.Sprint(p, " ", i))
	}
	for name := range missing {
		t.Errorf("stored message %q was not seen, %d in all", name, len(missing))
		return
	}
}
