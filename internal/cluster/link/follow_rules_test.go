package link

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/memory"
	"gopush/internal/wire/resp"
)

// A following is a sink with one link, which has no connection, and the follower set of the key
// "k".
type following struct {
	*sink
	link *acceptedConn
	set  *followerSet
}

func newFollowing() following {
	s := newSink(&Links{cfg: Config{MaxQueueBytes: 1 << 20}})
	a := &acceptedConn{links: s.links, sink: s}
	a.queue.init(&s.links.chunks, a.sendDropNotices)
	s.add(a)
	return following{s, a, s.sets.create(followTarget{name: "k"})}
}

// sentFrames closes the link's queue, and returns the names of its frames.
func (f following) sentFrames(t *testing.T) (names []string) {
	t.Helper()
	f.link.queue.close()
	var sent []byte
	for _, c := range f.link.queue.take(nil, nil, nil) {
		sent = append(sent, c.bytes...)
	}
	for len(sent) > 0 {
		args, n, err := resp.ParsePush(nil, sent, frameLimits(0))
		if n == 0 {
			t.Fatalf("the queue ends with %q: %v", bytes.TrimSpace(sent), err)
		}
		names = append(names, string(args[0]))
		sent = sent[n:]
	}
	return names
}

// While the sink subscribes, the messages 5 and 6 are buffered. The channel reports 5 as its last
// one.
func TestAnswerToFollowDependsOnWhatHappenedMeanwhile(t *testing.T) {
	t.Parallel()
	nothing := func(following) {}
	for _, row := range []struct {
		name          string
		wasMember     bool
		meanwhile     func(following)
		want          []string
		wantNewMember bool
	}{
		{"a new member", false, nothing, []string{"followed", "message"}, true},
		{"a pattern", false, func(f following) { f.set.pattern = true }, []string{"pfollowed", "pmessage", "pmessage"}, true},
		{"an old member", true, nothing, []string{"followed"}, false},
		{"a closed link", false, func(f following) { f.link.closed = true }, nil, false},
		{"a dropped member", true, func(f following) { f.drop("k") }, []string{"dropped"}, false},
		{"a dropped key", false, func(f following) { f.drop("k") }, []string{"dropped"}, false},
		{"an overflow", false, func(f following) { f.set.work.buffer.add(&message.Message{Payload: []byte("x")}, 0) }, []string{"dropped"}, false},
		{"too many messages", false, func(f following) {
			for range maxBuffered {
				f.set.work.buffer.add(new(message.Message), 1<<30)
			}
		}, []string{"dropped"}, false},
	} {
		f := newFollowing()
		f.set.work = new(setWork)
		if row.wasMember {
			f.set.members = []member{{link: uint32(f.link.index)}}
		}

		request, _ := f.beginFollow(f.set, f.link)
		f.set.work.buffer.add(&message.Message{Key: "k", ID: 5}, 1<<20)
		f.set.work.buffer.add(&message.Message{Key: "k", ID: 6}, 1<<20)
		row.meanwhile(f)

		if got := f.completeFollow(f.set, request, subscription{lastEmitted: 5}); got != row.wantNewMember {
			t.Errorf("%s: completeFollow() = %t, want %t", row.name, got, row.wantNewMember)
		}
		if got := f.sentFrames(t); !slices.Equal(got, row.want) {
			t.Errorf("%s: the peer gets %q, want %q", row.name, got, row.want)
		}
	}
}

func TestOnlyQuickOperationsOnIdleSetsSkipTheWorkers(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		kind   opKind
		key    string
		isBusy bool
		want   performer
	}{
		{"the first follow", opFollow, "new", false, byWorker},
		{"a later follow", opFollow, "k", false, byWorker},
		{"a count without a follow", opCount, "new", false, byNobody},
		{"a count behind another operation", opCount, "k", true, byWorker},
		{"a count alone", opCount, "k", false, byCaller},
	} {
		f := newFollowing()
		if row.isBusy {
			f.set.work = new(setWork)
		}
		if _, got := f.schedule(followTarget{name: row.key}, op{kind: row.kind, link: f.link}); got != row.want {
			t.Errorf("%s: schedule() = %d, want %d", row.name, got, row.want)
		}
	}
}

func TestEmptyKeyCannotBeFollowed(t *testing.T) {
	t.Parallel()
	f := newFollowing()
	f.dispatch(followTarget{}, op{kind: opCount, link: f.link})
	f.dispatch(followTarget{}, op{kind: opFollow, link: f.link})
	if got, want := f.sentFrames(t), []string{"refused"}; !slices.Equal(got, want) {
		t.Errorf("the peer gets %q, want %q", got, want)
	}
}

// A worker may perform the commands of a link after that link has closed, and another one has
// taken its index.
func TestCommandsOfClosedLinkAreIgnored(t *testing.T) {
	t.Parallel()
	for _, kind := range []opKind{opFollow, opUnfollow} {
		f := newFollowing()
		f.remove(f.link)
		next := new(acceptedConn)
		f.add(next)
		f.set.members = []member{{link: uint32(next.index)}}
		f.set.work = new(setWork)

		f.perform(t.Context(), f.set, op{kind: kind, link: f.link})
		if got := f.sentFrames(t); got != nil || !f.set.has(next) {
			t.Errorf("operation %d: the peer gets %q, and the members are %v, want no change", kind, got, f.set.members)
		}
	}
}

func TestOperationBehindAQuickOneGoesToAWorker(t *testing.T) {
	t.Parallel()
	f := newFollowing()
	ref := f.set.ref
	f.schedule(f.set.target(), op{kind: opCount, link: f.link})
	f.schedule(f.set.target(), op{kind: opFollow, link: f.link})
	f.handOver(f.set)

	f.jobs.close()
	if got := f.jobs.take(); got != ref {
		t.Errorf("a worker gets the set %d, want %d", got, ref)
	}
}

// A channel may still post with the ref of a follower set that was released, or has been reused.
func TestOnlyTheFollowedChannelPostsToASet(t *testing.T) {
	t.Parallel()
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Instant: true, StoreTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	f := newFollowing()
	id := hub.Attach(f.sink)
	key, _, _, keyErr := hub.Subscribe(id, "k", 1)
	other, _, _, otherErr := hub.Subscribe(id, "other", 1)
	pattern, _, patternErr := hub.SubscribePattern(id, "k", 1)
	if err := errors.Join(keyErr, otherErr, patternErr); err != nil {
		t.Fatal(err)
	}

	f.set.work = new(setWork)
	for _, row := range []struct {
		name string
		from *channel.Channel
		ref  uint32
		want int
	}{
		{"the key", key, f.set.ref, 1},
		{"another key", other, f.set.ref, 0},
		{"a pattern with the key's name", pattern, f.set.ref, 0},
		{"a ref that is not in use", key, setsPerSlab, 0},
	} {
		f.beginFollow(f.set, f.link)
		f.Post(row.from, row.ref, new(message.Message))
		if got, _ := f.set.work.buffer.close(); len(got) != row.want {
			t.Errorf("%s: %d messages are buffered, want %d", row.name, len(got), row.want)
		}
	}
}

func TestClosingFullJobQueueReleasesReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		jobs := &newFollowing().jobs
		jobs.queue = make([]uint32, maxJobs+1)
		time.AfterFunc(time.Second, jobs.close)
		started := time.Now()
		jobs.waitForSpace()
		if got := time.Since(started); got != time.Second {
			t.Errorf("waitForSpace() returns after %v, want 1s", got)
		}
	})
}

// The peer follows the key again after the notice, which is of no use while the queue is full.
func TestDropNoticeWaitsForRoomInTheQueue(t *testing.T) {
	t.Parallel()
	a := newFollowing().link
	a.queueDropNotice(followTarget{name: "k"})
	for _, queued := range []int{a.links.cfg.MaxQueueBytes / 2, 0} {
		a.queue.size = queued
		a.sendDropNotices()
		if isWaiting := a.droppedFollows != nil; isWaiting != (queued > 0) {
			t.Errorf("with %d queued bytes, the notice waits: %t", queued, isWaiting)
		}
	}
}

func TestReaderContinuesWhenJobQueueHasSpaceAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		jobs := &newFollowing().jobs
		defer jobs.close()
		jobs.queue = make([]uint32, maxJobs+1)
		continued := make(chan bool, 1)
		go func() {
			jobs.waitForSpace()
			continued <- true
		}()
		synctest.Wait()

		jobs.take()
		synctest.Wait()
		if len(continued) == 0 {
			t.Error("the reader still waits")
		}
	})
}
