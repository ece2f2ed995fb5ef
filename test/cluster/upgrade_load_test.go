package cluster

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
)

// appLoad adds replacements, reminders and notifications to the plain pushes of a rollingLoad, and
// accounts for each of them.
type appLoad struct {
	c     *appCluster
	plain *rollingLoad

	// replacers[i] pushes to the key of readers[i].
	replacers []*appBackend
	readers   []*rollingClient

	// Each push of these backends has a key of its own, so that no wake-up covers another.
	notifications, reminders *appBackend
}

// An appBackend pushes the numbers from 1 on.
type appBackend struct {
	target       func(number int) (key, options string)
	acknowledged atomic.Int64
}

func (b *appBackend) count() int { return int(b.acknowledged.Load()) }

// jobTimeout limits the wait for work that a change of the leader may have postponed.
const jobTimeout = 3 * testkit.WaitTimeout

// replacedName returns the name under which a number is pushed. Two names alternate, and each gets
// eight versions. Names are not reused, so a later push cannot hide the loss of a final version.
func replacedName(number int) string { return fmt.Sprint("post-", number/16, "-", number%2) }

func startAppLoad(c *appCluster) *appLoad {
	c.call("POST", "/v1/users/ann/phones", fmt.Sprintf(`{"app":"ios","token":%q}`, testkit.PhoneToken("ios", "ann")))
	l := &appLoad{c: c, plain: &rollingLoad{t: c.T, c: c.Cluster, pushed: make([][]int, 1)}}
	receiving := l.plain.connect(3)
	pushing := l.plain.beginPushing()

	// These clients may miss replaced versions, so l.plain must not check them.
	versions := &rollingLoad{t: c.T, c: c.Cluster}
	for i := range c.Members {
		reader := versions.newClient(4*i, 1+i) // The clients differ in their kind and first node.
		l.plain.receiving.Go(func() { reader.run(receiving) })
		l.readers = append(l.readers, reader)
		l.replacers = append(l.replacers, l.startBackend(pushing, func(number int) (string, string) {
			return rollingKey(reader.key), "replace=" + replacedName(number)
		}))
	}
	l.notifications = l.startBackend(pushing, func(number int) (string, string) {
		return fmt.Sprint("order:", number, "#ann"), "wake_after=1"
	})
	l.reminders = l.startBackend(pushing, func(number int) (string, string) {
		return fmt.Sprint("reminder:", number, "#ann"), "wake_after=1&delay=1"
	})
	l.awaitProgress()
	return l
}

// startBackend pushes up to 20 numbers a second to the nodes in turn. It stops when ctx has ended
// and its last push is acknowledged, so no push has an unknown outcome.
func (l *appLoad) startBackend(ctx context.Context, target func(number int) (key, options string)) *appBackend {
	b := &appBackend{target: target}
	l.plain.pushing.Go(func() {
		for number := 1; ctx.Err() == nil; number++ {
			if err := l.pushWithRetries(b, number); err != nil {
				l.c.T.Errorf("the push of %d still fails after %v: %v", number, jobTimeout, err)
				return
			}
			b.acknowledged.Add(1)
			sleep.For(ctx, 50*time.Millisecond)
		}
	})
	return b
}

func (l *appLoad) pushWithRetries(b *appBackend, number int) (err error) {
	key, options := b.target(number)
	path := url.PathEscape(key) + "?expire=3600&" + options
	turn := number
	testkit.PollFor(jobTimeout, func() bool {
		turn++
		admin := l.c.Members[turn%len(l.c.Members)].Addrs[1]
		err = l.plain.post(testkit.HTTPClient(), admin, path, number, "Idempotency-Key", strconv.Itoa(number))
		l.plain.mu.Lock()
		defer l.plain.mu.Unlock()
		l.plain.recordRejection(err)
		return err == nil || l.c.T.Context().Err() != nil
	})
	return err
}

// countNotified returns how many of the backend's pushes have reached the phone. A notification may
// arrive twice after a change of the leader, and then counts once.
func (l *appLoad) countNotified(b *appBackend) (count int) {
	hasArrived := map[string]bool{}
	for _, sent := range l.c.phones.For(testkit.PhoneToken("ios", "ann")) {
		hasArrived[sent.Key] = true
	}
	for i := range b.count() {
		if key, _ := b.target(i + 1); hasArrived[key] {
			count++
		}
	}
	return count
}

// progress returns a counter for each kind of work.
func (l *appLoad) progress() []int {
	counts := []int{l.countNotified(l.notifications), l.countNotified(l.reminders), l.notifications.count(), l.reminders.count()}
	for _, b := range l.replacers {
		counts = append(counts, b.count())
	}
	return counts
}

// awaitProgress waits until each kind of work has been done ten more times.
func (l *appLoad) awaitProgress() {
	l.c.T.Helper()
	before := l.progress()
	hasGrown := func(now, before int) bool { return now >= before+10 }
	if !testkit.PollFor(jobTimeout, func() bool { return slices.EqualFunc(l.progress(), before, hasGrown) }) {
		l.c.T.Fatalf("the work has only advanced from %v to %v", before, l.progress())
	}
}

// endAndCheck stops the load, and checks the outcome of every push.
func (l *appLoad) endAndCheck() {
	l.plain.stopPushing()
	l.plain.pushing.Wait()
	for i, b := range l.replacers {
		l.checkVersions(b, l.readers[i])
		l.expectResumeWithoutGap(rollingKey(l.readers[i].key))
	}
	l.checkNotifications(l.notifications)
	l.checkNotifications(l.reminders)
	l.plain.end()
	l.plain.checkMessages()
	l.c.T.Logf("%d notifications, %d reminders, and %d requests for the phone", l.notifications.count(), l.reminders.count(), len(l.c.phones.Received()))
}

// checkVersions checks that the key has exactly the last version of each name, and that the client
// has got these versions in order.
func (l *appLoad) checkVersions(b *appBackend, reader *rollingClient) {
	t, key := l.c.T, rollingKey(reader.key)
	var got []int
	testkit.Eventually(t, "the client of "+key+" has the last version", func() bool {
		reader.mu.Lock()
		defer reader.mu.Unlock()
		got = slices.Clone(reader.got)
		return slices.Contains(got, b.count())
	})
	if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) < len(got) {
		t.Errorf("the client of %s has got %v, want increasing numbers", key, got)
	}
	var final []string
	for number := 1; number <= b.count(); number++ {
		if next := number + 2; next <= b.count() && replacedName(next) == replacedName(number) {
			continue
		}
		final = append(final, strconv.Itoa(number))
		if !slices.Contains(got, number) {
			t.Errorf("the client of %s has missed %d, which was never replaced", key, number)
		}
	}
	l.c.expectPayloads(key, final...)
	t.Logf("%s: %d versions pushed, %d delivered, %d stored", key, b.count(), len(got), len(final))
}

// expectResumeWithoutGap resumes key as a client that has been offline during the whole test.
func (l *appLoad) expectResumeWithoutGap(key string) {
	var ids []int64
	for _, m := range l.c.node().StoredMessages(key) {
		ids = append(ids, m.ID)
	}
	testkit.ExpectResumed(l.c.T, l.c.node().Subscribe(key, "", "1", "0"), 0, ids...)
}

// checkNotifications checks that each push of b has reached the phone, and is stored exactly once.
func (l *appLoad) checkNotifications(b *appBackend) {
	if !testkit.PollFor(jobTimeout, func() bool { return l.countNotified(b) == b.count() }) {
		_, options := b.target(1)
		l.c.T.Errorf("the phone has got %d of %d pushes with %s", l.countNotified(b), b.count(), options)
	}
	for number := 1; number <= b.count(); number++ {
		key, _ := b.target(number)
		l.c.expectPayloads(key, strconv.Itoa(number))
	}
}
