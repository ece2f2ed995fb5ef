package channel_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// deploy has two hubs without a cluster on one store. The old one has a subscriber of the key "k".
type deploy struct {
	old, newer    *channel.Hub
	link          *faultyStore // the store as the old hub sees it
	sink          *sink        // of the old hub
	isOverlapping atomic.Bool
	received      func() string
}

func startDeploy(t *testing.T, isOverlapping bool) *deploy {
	d := &deploy{link: newFaultyStore()}
	d.isOverlapping.Store(isOverlapping)
	var sinks []*sink
	d.old, sinks = openHub(t, d.link, 1, useDefaultTimeout)
	d.newer, _ = openHub(t, d.link.Store, 1, func(c *channel.Config) { c.Node, c.StoreTimeout = "newer", 0 })
	d.old.WatchOverlap(d.isOverlapping.Load)
	d.newer.WatchOverlap(d.isOverlapping.Load)
	d.sink = sinks[0]
	c, _, _ := subscribe(t, d.old, d.sink, "k", 1)
	d.received = func() string {
		if err := d.old.ResyncAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		return textOf(d.sink.postedTo(c))
	}
	// The old hub enters the epoch of the newer one, and the IDs of both follow the clock.
	time.Sleep(time.Minute)
	publish(t, d.old, push("other", "", time.Hour))
	return d
}

// pushDuringOutage stores a message through the newer hub, and then pushes an unstored one through
// the old hub while that is cut off. It returns the error of the second push.
func (d *deploy) pushDuringOutage(t *testing.T) error {
	publish(t, d.newer, push("k", "stored", time.Hour))
	time.Sleep(time.Millisecond)
	d.link.isDown.Store(true)
	defer d.link.isDown.Store(false)
	return publish(t, d.old, push("k", "typing ", 0))[0].Err
}

func TestUnstoredPushNeedsTheStoreOnlyDuringAnOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, true)
		if err := d.pushDuringOutage(t); !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("the unstored push returned %v, want ErrUnavailable", err)
		}
		if got := d.received(); got != "stored" {
			t.Errorf("the subscriber got %q, want the stored message", got)
		}
		d.isOverlapping.Store(false)
		d.link.isDown.Store(true)
		if r := publish(t, d.old, push("k", "alone", 0))[0]; r.Err != nil {
			t.Errorf("after the overlap, the unstored push returned %v", r.Err)
		}
	})
}

func TestUnawareProcessOvertakesNothingOfALaterEpoch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, false)
		if err := errors.Join(d.newer.BeginEpoch(t.Context()), d.pushDuringOutage(t)); err != nil {
			t.Fatal(err)
		}
		if got := d.received(); got != "typing stored" {
			t.Errorf("the subscriber got %q, want both messages", got)
		}
	})
}

func TestIDsStayNearTheClockDuringAnOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, true)
		for range 50 {
			stored := publish(t, d.newer, push("k", "stored", time.Hour))[0]
			err := d.old.ResyncAll(t.Context())
			time.Sleep(300 * time.Millisecond)
			unstored := publish(t, d.old, push("k", "typing", 0))[0]
			if err := errors.Join(err, stored.Err, unstored.Err); err != nil {
				t.Fatal(err)
			}
			if lead := time.Duration(unstored.ID-message.IDAt(time.Now())) * message.IDTick; lead > 3*time.Second {
				t.Fatalf("an ID is %v ahead of the clock", lead)
			}
			if bound := d.newer.HighWater("k"); bound < unstored.ID {
				t.Fatalf("HighWater = %d, so a client could not acknowledge %d on the newer hub", bound, unstored.ID)
			}
		}
	})
}

// A node without pushes keeps its old ID limit, and uses the IDs below it when the store fails.
func TestIDsStayAboveThoseOfAnEndedOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, true)
		time.Sleep(time.Minute)
		publish(t, d.newer, push("elsewhere", "", time.Hour))
		position := d.newer.Position()
		time.Sleep(15 * time.Second)
		d.received() // the last pass of the overlap
		d.isOverlapping.Store(false)

		time.Sleep(time.Minute)
		d.link.isDown.Store(true)
		unstored := publish(t, d.old, push("k", "typing", 0))[0]
		synctest.Wait()
		d.link.isDown.Store(false)
		stored := publish(t, d.old, push("k", "stored", time.Hour))[0]
		if err := errors.Join(unstored.Err, stored.Err); err != nil {
			t.Fatal(err)
		}
		if min(unstored.ID, stored.ID) <= position {
			t.Errorf("a client that resumes from %d misses %d or %d", position, unstored.ID, stored.ID)
		}
	})
}

func TestPositionAllowsForTheOtherClockDuringAnOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, true)
		behind, _ := openHub(t, d.link.Store, 1, func(c *channel.Config) {
			c.Node = "behind"
			c.Now = func() time.Time { return time.Now().Add(-900 * time.Millisecond) }
		})
		behind.WatchOverlap(d.isOverlapping.Load)
		time.Sleep(time.Minute)

		position := d.old.Position()
		if r := publish(t, behind, push("new", "", time.Hour))[0]; r.Err != nil || r.ID <= position {
			t.Errorf("a client that starts at %d skips the later push %+v", position, r)
		}
	})
}

// A process that was cut off may not have noticed the other one. If it took a client's ID for one
// that nobody has assigned, it would send that client old messages again.
func TestHighestIDCoversUnnoticedProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, false)
		time.Sleep(time.Minute)
		if r := publish(t, d.newer, push("k", "", time.Hour))[0]; r.Err != nil || r.ID > d.old.HighestID() {
			t.Errorf("HighestID = %d, and the other process has stored %+v", d.old.HighestID(), r)
		}
	})
}

// The newer hub stores a message before the old one has noticed it. Whatever first makes the old
// hub read the key, its subscriber must get that message.
func TestColdChannelPostsMessageOfUnnoticedProcess(t *testing.T) {
	t.Parallel()
	for want, use := range map[string]func(*testing.T, *channel.Hub){
		"foreign":          func(t *testing.T, h *channel.Hub) { h.Resume(t.Context(), "k", 0) },
		"foreign stored":   func(t *testing.T, h *channel.Hub) { publish(t, h, push("k", " stored", time.Hour)) },
		"foreign unstored": func(t *testing.T, h *channel.Hub) { publish(t, h, push("k", " unstored", 0)) },
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := startDeploy(t, false)
				publish(t, d.newer, push("k", "foreign", time.Hour))
				time.Sleep(time.Millisecond)
				use(t, d.old)
				if got := d.received(); got != want {
					t.Errorf("the subscriber got %q, want %q", got, want)
				}
			})
		})
	}
}

// A hub returns from an outage with an old ID limit, and has not noticed the other hub. A client of
// that hub would skip a message with an ID below the limit.
func TestStoredIDFollowsTheClockAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, false)
		publish(t, d.old, push("k", "", time.Hour))
		time.Sleep(time.Minute)
		d.link.isDown.Store(true)
		publish(t, d.old, push("k", "typing", 0))
		synctest.Wait()
		d.link.isDown.Store(false)

		now := message.IDAt(time.Now())
		if r := publish(t, d.old, push("k", "", time.Hour))[0]; r.Err != nil || r.ID < now {
			t.Errorf("a client that starts at %d skips the later push %+v", now, r)
		}
	})
}

// A cold channel must not take a message that is older than its subscriber for one of an unnoticed
// process, even if the bucket has not recorded the message's ID.
func TestNewSubscriberGetsNoEarlierMessage(t *testing.T) {
	t.Parallel()
	chooseID := func(t *testing.T, d *deploy) {
		p, id := push("new", "earlier", time.Hour), message.IDAt(time.Now().Add(3*time.Second))
		p.IDs = message.IDRange{First: id, Last: id}
		if r := publish(t, d.old, p)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	for name, prepare := range map[string]func(*testing.T, *deploy){
		"chosen ID": chooseID,
		"after a chosen ID": func(t *testing.T, d *deploy) {
			chooseID(t, d)
			publish(t, d.old, push("new", "earlier", time.Hour))
		},
		"ended overlap": func(t *testing.T, d *deploy) {
			publish(t, d.newer, push("new", "earlier", time.Hour))
			time.Sleep(15 * time.Second)
			d.received() // the last pass of the overlap
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := startDeploy(t, false)
				prepare(t, d)
				synctest.Wait()
				d.old.Resync("new") // This makes a cached channel cold.

				c, _, _ := subscribe(t, d.old, d.sink, "new", 2)
				publish(t, d.old, push("new", "later", time.Hour))
				if got := textOf(d.sink.postedTo(c)); got != "later" || len(d.sink.kicked) > 0 {
					t.Errorf("the subscriber got %q and %d disconnects, want only the later message", got, len(d.sink.kicked))
				}
			})
		})
	}
}

// The hub that has chosen the ID keeps running, so the next hub knows only what a crash would
// leave.
func TestChosenIDIsNoNewMessageForTheNextProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := startDeploy(t, false)
		p, id := push("new", "earlier", time.Hour), message.IDAt(time.Now().Add(15*time.Second))
		p.IDs = message.IDRange{First: id, Last: id}
		if r := publish(t, d.old, p)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		synctest.Wait()

		next, sinks := openHub(t, d.link.Store, 1, useDefaultTimeout)
		c, _, _ := subscribe(t, next, sinks[0], "new", 1)
		publish(t, next, push("new", "later", time.Hour))
		if got := textOf(sinks[0].postedTo(c)); got != "later" {
			t.Errorf("the subscriber got %q, want only the later message", got)
		}
	})
}

// A blocking read begins while a slow append of the other process is on its way. The message's ID
// is below the cold channel's high-water mark, so the message is not posted.
func TestSlowAppendWakesBlockingReadOfColdChannel(t *testing.T) {
	t.Parallel()
	p := push("k", "slow", time.Hour)
	p.IdemKey = []byte("once")
	for name, learn := range map[string]func(*testing.T, *channel.Hub){
		"poll":         func(t *testing.T, h *channel.Hub) { h.ResyncAll(t.Context()) },
		"notification": func(_ *testing.T, h *channel.Hub) { h.Resync("k") },
		"duplicate":    func(t *testing.T, h *channel.Hub) { publish(t, h, p) },
		"resume":       func(t *testing.T, h *channel.Hub) { h.Resume(t.Context(), "k", 0) },
		"unstored push": func(t *testing.T, h *channel.Hub) {
			h.Subscribe(0, "k", 1)
			publish(t, h, push("k", "typing", 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := newFaultyStore()
				other, _ := openHub(t, minuteLateStore{backend}, 1, useDefaultTimeout)
				publish(t, other, p)
				h, sinks := openHub(t, backend, 1, useDefaultTimeout)
				h.Follow(sinks[0].id, "k", 1)
				time.Sleep(time.Minute)

				learn(t, h)
				time.Sleep(time.Second)
				if sinks[0].wakeUps.Load() == 0 {
					t.Error("the read was not woken")
				}
			})
		})
	}
}

// rolledBackStore has lost data. Like the real stores, it reports the ID of the loss as the last ID
// of every older key.
type rolledBackStore struct {
	*memory.Store
	loss atomic.Int64
}

func (s *rolledBackStore) Created() int64 { return s.loss.Load() }

func (s *rolledBackStore) Info(ctx context.Context, key string) (store.Info, error) {
	return s.afterLoss(s.Store.Info(ctx, key))
}

func (s *rolledBackStore) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	return s.afterLoss(s.Store.ClaimKey(ctx, key, owner))
}

func (s *rolledBackStore) afterLoss(info store.Info, err error) (store.Info, error) {
	info.Last, info.Since = max(info.Last, s.loss.Load()), s.loss.Load()
	return info, err
}

// The ID of a loss is no message of an unnoticed process, so it must not disconnect the subscribers
// of a single node.
func TestLossInTheStoreKeepsSubscribersOfColdChannel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := &rolledBackStore{Store: memory.New(memory.Config{})}
		h, sinks := openHub(t, backend, 1, useDefaultTimeout)
		c, _, _ := subscribe(t, h, sinks[0], "k", 1)
		time.Sleep(time.Minute)
		backend.loss.Store(message.IDAt(time.Now()))
		time.Sleep(time.Minute)

		publish(t, h, push("k", "typing", 0))
		if got := textOf(sinks[0].postedTo(c)); got != "typing" || len(sinks[0].kicked) > 0 {
			t.Errorf("the subscriber got %q and %d disconnects, want only the message", got, len(sinks[0].kicked))
		}
	})
}
