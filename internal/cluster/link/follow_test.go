package link_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// idleSink is a sink that discards all messages.
type idleSink struct{}

func (idleSink) Post(*channel.Channel, uint32, *message.Message) {}
func (idleSink) Kick(_ *channel.Channel, _ uint32, _ []uint64, closed chan<- int) {
	closed <- 0
}
func (idleSink) DisconnectForGap(*channel.Channel, uint32) {}
func (idleSink) Flush()                                    {}
func (idleSink) IsFull() bool                              { return false }
func (idleSink) AwaitRoom()                                {}

func TestFollowDeliversAllEmittedMessages(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	two.push(t, message.Push{Key: "k", Payload: []byte("before")})
	to.Follow("k", 0)
	one.handler.waitEvent(t, "followed k")
	big := make([]byte, 700<<10)
	pushes := []message.Push{
		{Key: "k", Payload: []byte("live")},
		{Key: "k", Payload: []byte("stored"), Expire: time.Hour, GID: message.Public},
		{Key: "other", Payload: []byte("other")},
		{Key: "k", Payload: big},
		{Key: "k", Payload: []byte{}, Form: message.Fields},
	}
	results := two.push(t, pushes...)
	one.handler.wait(t, "4 messages", func() bool { return one.handler.count == 4 && one.handler.unflushed == 0 })
	got := one.handler.messages["k"]
	for i, at := range []int{0, 1, 3, 4} {
		m, p, r := got[i], pushes[at], results[at]
		if m.Key != "k" || m.ID != r.ID || m.GID != p.GID || m.Form != p.Form || string(m.Payload) != string(p.Payload) || m.Stored() != r.Stored {
			t.Errorf("message %d = %.100v, want %.100v with ID %d", i, m, p, r.ID)
		}
	}
	if got[2].Prev != results[1].ID {
		t.Errorf("prev of the third is %d, want %d", got[2].Prev, results[1].ID)
	}
	to.Unfollow("k")
	// The peer reads commands in order, so the answer to Stats shows that it has read the UNFOLLOW
	// command.
	if _, err := to.Stats(t.Context()); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the key has no followers", func() bool { return two.keys.Subscribers("k") == 0 })
}

// waitFor polls ok until it returns true, and fails the test after testTimeout.
func waitFor(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestRefusedFollowReportsError(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	two.keys.beforeFollow = func(key string) error {
		if key == "elsewhere" {
			return message.ErrWrongNode
		}
		return nil
	}
	to.Follow("elsewhere", 0)
	one.handler.waitEvent(t, "refused elsewhere: "+message.ErrWrongNode.Error())
	for i := range 128 {
		to.FollowPattern(fmt.Sprintf("p%d*", i))
		one.handler.waitEvent(t, fmt.Sprintf("pfollowed p%d* <nil>", i))
	}
	to.FollowPattern("one more")
	one.handler.waitEvent(t, "pfollowed one more max_patterns reached: 128")
	to.Follow("k", 0) // the link still works
	one.handler.waitEvent(t, "followed k")
	if n := two.keys.Subscribers("elsewhere"); n != 0 {
		t.Errorf("a refused key has %d followers", n)
	}
}

func TestFollowPattern(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	to.FollowPattern("a*")
	one.handler.waitEvent(t, "pfollowed a* <nil>")
	to.Follow("ab", 0)
	one.handler.waitEvent(t, "followed ab")
	for _, key := range []string{"ab", "b", "ac"} {
		two.push(t, message.Push{Key: key, Payload: []byte("p")})
	}
	one.handler.wait(t, "2 by the pattern, 1 by its key", func() bool { return one.handler.byPattern["a*"] == 2 && one.handler.count == 1 })
	to.UnfollowPattern("a*")
	waitFor(t, "no pattern is left", func() bool { return two.keys.Patterns() == 0 })
}

func TestCountsAreSummedOverLinks(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	three := start(t, "n3", nil)
	three.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{two.addr}}})
	three.handler.waitEvent(t, "up n2 n2")
	third := three.links.To("n2")
	to.SetSubscriberCount("k", 5) // ignored, because Follow has not been called for the key yet
	to.Follow("k", 0)
	one.handler.waitEvent(t, "followed k")
	third.Follow("k", 0)
	three.handler.waitEvent(t, "followed k")
	for n := range 1000 {
		to.SetSubscriberCount("k", n)
	}
	third.SetSubscriberCount("k", 7)
	waitFor(t, "999 + 7", func() bool { return two.keys.remoteCount("k") == 1006 })
	third.Unfollow("k")
	waitFor(t, "999", func() bool { return two.keys.remoteCount("k") == 999 })
	to.SetSubscriberCount("k", 0)
	waitFor(t, "0", func() bool { return two.keys.remoteCount("k") == 0 })
	if n := two.keys.Subscribers("k"); n != 1 {
		t.Errorf("%d follow, want 1", n)
	}
}

func TestRepeatedFollowIsConfirmedEachTime(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	for range 3 {
		to.Follow("k", 0)
		one.handler.waitEvent(t, "followed k")
	}
	waitFor(t, "one follows", func() bool { return two.keys.Subscribers("k") == 1 })
	two.push(t, message.Push{Key: "k", Payload: []byte("p")})
	one.handler.wait(t, "a message", func() bool { return one.handler.count == 1 })
	to.Unfollow("k")
	waitFor(t, "the key has no followers", func() bool { return two.keys.Subscribers("k") == 0 })
}

func TestDropNotifiesFollowers(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	to.Follow("k", 0)
	one.handler.waitEvent(t, "followed k")
	two.links.Drop("k")
	two.links.Drop("unfollowed")
	one.handler.waitEvent(t, "dropped k")
	waitFor(t, "the key has no followers", func() bool { return two.keys.Subscribers("k") == 0 })
	to.Follow("k", 0)
	one.handler.waitEvent(t, "followed k")
}

// Messages that are emitted while a FOLLOW request waits for the store are buffered, and sent after
// the request is confirmed.
func TestFollowBuffersMessagesDuringSetup(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	subscribed, confirm := make(chan struct{}), make(chan struct{})
	two.keys.mu.Lock()
	two.keys.afterFollow = func() {
		close(subscribed)
		<-confirm
	}
	two.keys.mu.Unlock()
	to.Follow("k", 0)
	<-subscribed
	during := two.push(t, message.Push{Key: "k", Payload: []byte("during")})[0]
	close(confirm)
	one.handler.waitEvent(t, "followed k")
	after := two.push(t, message.Push{Key: "k", Payload: []byte("after")})[0]
	one.handler.wait(t, "2 messages", func() bool { return one.handler.count == 2 })
	if got := one.handler.messages["k"]; got[0].ID != during.ID || got[1].ID != after.ID {
		t.Errorf("got the IDs %d and %d, want %d and %d", got[0].ID, got[1].ID, during.ID, after.ID)
	}
}

// A FOLLOW request that waits for the store delays the later commands for its key, but not those
// for other keys.
func TestBlockedFollowDelaysOnlyItsKey(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	// Subscribe locally to create the key's channel. Without a channel, unstored messages are
	// discarded.
	if _, _, _, err := two.keys.Subscribe(two.keys.ownSink, "k", 1); err != nil {
		t.Fatal(err)
	}
	asked, answer := make(chan string), make(chan struct{})
	two.keys.beforeFollow = func(key string) error {
		asked <- key
		<-answer
		return nil
	}
	to.Follow("k", 0)
	<-asked
	to.Follow("other", 0) // this request does not wait for the blocked request for the key "k"
	<-asked
	to.Unfollow("k") // this command and the next wait for the blocked request for the key "k"
	to.Follow("k", 0)
	close(answer)
	<-asked
	one.handler.waitEvent(t, "followed k")
	one.handler.waitEvent(t, "followed k")
	two.push(t, message.Push{Key: "k", Payload: []byte("p")})
	one.handler.wait(t, "a message", func() bool { return one.handler.count == 1 })
	waitFor(t, "two subscribe", func() bool { return two.keys.Subscribers("k") == 2 })
}

// Two nodes call Follow and Unfollow for many keys, concurrently with pushes. After the last Follow
// is confirmed, every message arrives once and in order.
func TestConcurrentFollowsKeepOrder(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	three := start(t, "n3", nil)
	three.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{two.addr}}})
	three.handler.waitEvent(t, "up n2 n2")
	const keys = 20
	stop := make(chan struct{})
	var pushers, followers sync.WaitGroup
	for range 2 {
		pushers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					two.keys.Publish(t.Context(), []message.Push{{Key: fmt.Sprint(rand.N(keys)), Payload: []byte("p"), Expire: time.Duration(rand.N(2)) * time.Hour}})
				}
			}
		})
	}
	var asked [2]int // number of FOLLOW requests sent by each node
	for i, l := range []*link.Link{to, three.links.To("n2")} {
		follow := func(key int) {
			asked[i]++
			l.Follow(fmt.Sprint(key), 0)
		}
		followers.Go(func() {
			for range 3000 {
				key := rand.N(keys)
				switch rand.N(3) {
				case 0:
					l.Unfollow(fmt.Sprint(key))
				case 1:
					follow(key)
				case 2:
					l.SetSubscriberCount(fmt.Sprint(key), 1)
				}
			}
			for key := range keys {
				follow(key)
			}
		})
	}
	followers.Wait()
	// Wait for the answers to all FOLLOW requests. The test later expects two subscriptions for
	// each key, one per node. A repeated FOLLOW holds an extra subscription while it is processed,
	// so one node alone could otherwise account for both.
	for i, n := range []*node{one, three} {
		n.handler.wait(t, "all answers", func() bool { return n.handler.answered == asked[i] })
	}
	if _, err := to.Stats(t.Context()); err != nil {
		t.Fatal(err)
	}
	close(stop)
	pushers.Wait()
	waitFor(t, "both follow all", func() bool {
		for key := range keys {
			if two.keys.Subscribers(fmt.Sprint(key)) != 2 {
				return false
			}
		}
		return true
	})
	last := map[string]int64{}
	for key := range keys {
		last[fmt.Sprint(key)] = two.push(t, message.Push{Key: fmt.Sprint(key), Payload: []byte("last")})[0].ID
	}
	for _, n := range []*node{one, three} {
		for key, id := range last {
			n.handler.wait(t, "the last of "+key, func() bool {
				got := n.handler.messages[key]
				return len(got) > 0 && got[len(got)-1].ID == id
			})
			if ids := n.handler.ids(key); !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) {
				t.Errorf("key %s came out of order or twice", key)
			}
		}
	}
}

// If a peer does not read and its queue fills up, it stops receiving the affected keys and
// patterns, and is notified of each. Its link stays up.
func TestFullQueueDropsFollowAndNotifiesPeer(t *testing.T) {
	t.Parallel()
	small := func(cfg *link.Config) { cfg.MaxQueueBytes = 1 << 20 }
	one, two, to := startPair(t, small)
	release := make(chan struct{})
	for _, key := range []string{"hot", "cold", "block"} {
		to.Follow(key, 0)
		one.handler.waitEvent(t, "followed "+key)
	}
	to.FollowPattern("h*")
	one.handler.waitEvent(t, "pfollowed h* <nil>")
	one.handler.mu.Lock()
	one.handler.onEvent = func(event string) {
		if event == "greeted n2 false" {
			<-release
		}
	}
	one.handler.mu.Unlock()
	// The first node's handler blocks when it receives the announced Hello, so that node stops
	// reading.
	two.links.Announce()
	payload := make([]byte, 100<<10)
	waitFor(t, "the key was dropped", func() bool {
		two.push(t, message.Push{Key: "hot", Payload: payload})
		return two.links.Stats.Dropped.Load() >= 2
	})
	waitFor(t, "hot has no followers", func() bool { return two.keys.Subscribers("hot") == 0 && two.keys.Patterns() == 0 })
	close(release)
	one.handler.wait(t, "both drops", func() bool {
		return slices.Contains(one.handler.events, "dropped hot") && slices.Contains(one.handler.events, "pdropped h*")
	})
	before := len(one.handler.ids("hot"))
	to.Follow("hot", 0)
	one.handler.waitEvent(t, "followed hot")
	last := two.push(t, message.Push{Key: "hot", Payload: []byte("last"), Expire: time.Hour})[0].ID
	two.push(t, message.Push{Key: "cold", Payload: []byte("p")})
	one.handler.wait(t, "the next of both", func() bool {
		return len(one.handler.messages["hot"]) == before+1 && len(one.handler.messages["cold"]) == 1
	})
	if ids := one.handler.ids("hot"); ids[len(ids)-1] != last || !slices.IsSorted(ids) {
		t.Error("the messages of hot are not in order")
	}
	if !to.Up() {
		t.Error("the link broke")
	}
}

// A channel that posts with another ref than that of the follower set would deliver nothing.
func TestFollowIsRefusedIfChannelHasAnotherRef(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, two, to := startMemoryPair(t, nil)
		if _, _, _, err := two.keys.Subscribe(two.keys.linkSink, "k", 77); err != nil {
			t.Fatal(err)
		}
		to.Follow("k", 0)
		one.handler.waitEvent(t, `refused k: the channel of "k" has the name 77, not 1`)
	})
}
