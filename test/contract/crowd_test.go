package contract

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/testenv"
)

// On each path, a crowd asks for more than a small pool can serve, and the crowd's statements never
// reach the store. Pushes to other keys must succeed meanwhile, and the crowd afterwards.
func TestAlonePushesDoNotWaitForACrowd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const crowdSize = 6
	w := startSite(t, settings{store: inSlowPostgres, lines: "postgres.max_connections = 3"})
	usedKey := w.newKey("users:")

	forEachCrowd(t, w, contract.Paths(), func(c *cell) {
		r := c.openRoom()
		crowd := r.newCrowd(crowdSize)
		const randomBytes = 26 // The key ends with a result of rand.Text.
		w.storeProxy.HoldRequests(r.key[len(r.key)-randomBytes:])
		defer w.storeProxy.Release()
		for _, client := range crowd {
			client.Send()
		}
		// Nothing shows that all requests have arrived. If they have not, the test only shows less.
		c.awaitTime(time.Now().Add(shortWait / 10))

		for _, query := range []string{"?expire=0", "?expire=60"} {
			c.node().Push(w.newKey("users:"), "1", query)
			c.node().Push(usedKey, "1", query)
		}
		w.storeProxy.Release()
		c.expectAccepted(crowd)
	})
}

// With one round trip for each read, the receipts would need several times the store's timeout.
// That timeout and the delay are both five times the usual ones, to allow for a busy machine.
func TestSmallDistantStoreTakesAllReceiptsOfABroadcast(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const crowdSize, delay = 600, 40 * time.Millisecond
	w := startSite(t, settings{store: inSlowPostgres, storeTimeout: "10s", lacksWebPush: true, lines: "postgres.max_connections = 2"})
	paths := slices.DeleteFunc(contract.Paths(), func(p *contract.Path) bool {
		// A command of Centrifuge waits for at most four seconds, whatever the store's timeout is.
		return !strings.HasSuffix(p.Name, "-ack") || p.Protocol == contract.Centrifuge
	})

	forEachCrowd(t, w, paths, func(c *cell) {
		c.kind = contract.RegisteredToken // The node must also read these tokens from the store.
		crowd := c.openRoom().newCrowd(crowdSize)
		w.storeProxy.SetDelay(delay)
		defer w.storeProxy.SetDelay(0)

		var backend sync.WaitGroup
		defer backend.Wait()
		isOver := make(chan struct{})
		defer close(isOver)
		backend.Go(func() {
			for {
				if err := c.node().TryPush(w.newKey("users:"), "1", "?expire=60"); err != nil {
					c.t.Errorf("a push to another key fails: %v", err)
				}
				select {
				case <-isOver:
					return
				default:
				}
			}
		})

		for _, client := range crowd {
			client.Send()
		}
		c.expectAccepted(crowd)
	})
}

// forEachCrowd runs test for one path after the other, because a crowd affects the whole node.
func forEachCrowd(t *testing.T, w *site, paths []*contract.Path, test func(*cell)) {
	r := newRun()
	for _, p := range paths {
		c := &cell{run: r, path: p, site: w}
		t.Run(p.Name, func(t *testing.T) { c.runIn(t, &scenario{run: test}) })
	}
}

// newCrowd returns the clients of the given number of new users.
func (r *room) newCrowd(size int) []*contract.Client {
	crowd := make([]*contract.Client, size)
	for i := range crowd {
		crowd[i] = r.client(r.credential(r.c.kind, flaw{}))
	}
	return crowd
}

// expectAccepted waits for the answers to the requests that the crowd has sent.
func (c *cell) expectAccepted(crowd []*contract.Client) {
	c.t.Helper()
	refused := slices.DeleteFunc(slices.Clone(crowd), (*contract.Client).Answer)
	if len(refused) > 0 {
		c.t.Errorf("%d of %d clients are refused; the first has got %s", len(refused), len(crowd), refused[0])
	}
}
