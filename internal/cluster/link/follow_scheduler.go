package link

import (
	"context"
	"errors"
	"sync"

	"gopush/internal/channel"
)

// A follower set holds the links that follow one key or pattern, and commands such as FOLLOW are
// operations on it. A FOLLOW may wait for the store, so a worker performs it while the link's
// reader goes on. Later operations on that set must not overtake it, but other sets need not wait.
//
// So a set is either idle or busy. A busy set belongs to one goroutine, and further operations wait
// in the queue of the set:
//
//	a link's reader ─> dispatch ─> queue of the set ─> sink.jobs ─> a worker ─┬─> perform
//	                      └─ the set is idle, and the operation is quick ─────┘

// maxWorkers limits the number of keys and patterns for which peers' requests, such as FOLLOW, are
// processed at the same time. Subscribing to a key for a peer may have to read the store.
// Concurrent reads are combined into one round trip, so a high limit saves round trips.
const maxWorkers = 512

// op is an operation on a follower set. Each kind uses only the fields that name it.
type op struct {
	kind opKind
	// subscribers is the number of the peer's subscribers, for opCount and opRelease.
	subscribers uint32
	link        *acceptedConn    // the link that has sent the command, for all kinds but opRelease
	peerEmitted int64            // the last message ID that the peer has emitted, for opFollow
	channel     *channel.Channel // the channel to unsubscribe from, for opRelease
}

type opKind uint8

const (
	opFollow opKind = iota
	opUnfollow
	opCount
	opRelease // unsubscribes from the channel after a member was removed from the follower set
)

// setWork is the state of a busy follower set. Setting followerSet.work makes the set busy.
type setWork struct {
	queue  []op         // the operations that have not begun
	buffer followBuffer // open while opFollow runs
}

var errEmptyKey = errors.New("there is no empty key")

// dispatch performs or queues the operation o for the key or pattern f. The goroutine that reads
// o.link calls it.
func (s *sink) dispatch(f followTarget, o op) {
	if o.kind == opFollow && f.name == "" {
		o.link.replyToFollow(f, 0, errEmptyKey)
		return
	}
	set, by := s.schedule(f, o)
	switch by {
	case byWorker:
		s.jobs.waitForSpace()
	case byCaller:
		s.perform(context.Background(), set, o)
		s.handOver(set)
	case byNobody:
	}
}

// performer says who performs an operation.
type performer int

const (
	byNobody performer = iota
	byWorker
	byCaller
)

// schedule decides who performs o, and queues it for a worker or reserves the set for the caller:
//
//	Operation     Follower set    Performed by
//	opFollow      made if needed  a worker, because it may block
//	other kinds   does not exist  nobody, because nothing follows f
//	other kinds   is busy         a worker, after the earlier operations
//	other kinds   is idle         the caller
func (s *sink) schedule(f followTarget, o op) (*followerSet, performer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := s.sets.find(f)
	if set == nil && o.kind == opFollow {
		set = s.sets.create(f)
	}

	switch {
	case set == nil:
		return nil, byNobody
	case o.kind == opFollow || set.isBusy():
		s.submit(set, o)
		return set, byWorker
	}
	set.work = new(setWork) // The set is busy until the caller calls handOver.
	return set, byCaller
}

// handOver ends the caller's use of a set that schedule has reserved. Operations that have arrived
// meanwhile go to a worker.
func (s *sink) handOver(set *followerSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(set.work.queue) > 0 {
		s.jobs.put(set.ref)
	} else {
		s.markIdle(set)
	}
}

// submit queues o for a worker goroutine. The caller must hold s.mu.
func (s *sink) submit(set *followerSet, o op) {
	if set.isBusy() { // The goroutine that works on the set will find the operation.
		set.work.queue = append(set.work.queue, o)
		return
	}
	set.work = &setWork{queue: []op{o}}
	s.jobs.put(set.ref)
}

// runWorkers starts a worker for each follower set with queued operations, until the job queue is
// closed.
func (s *sink) runWorkers(ctx context.Context) {
	var workers sync.WaitGroup
	slots := make(chan struct{}, maxWorkers)
	for {
		ref := s.jobs.take()
		if isClosed := ref == 0; isClosed {
			break
		}
		slots <- struct{}{}
		workers.Go(func() {
			s.runQueuedOps(ctx, ref)
			<-slots
		})
	}
	workers.Wait()
}

// runQueuedOps performs all queued operations of a follower set.
func (s *sink) runQueuedOps(ctx context.Context, ref uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	set := s.sets.at(ref)
	for len(set.work.queue) > 0 {
		o := set.work.queue[0]
		set.work.queue = set.work.queue[1:]
		s.mu.Unlock()
		s.perform(ctx, set, o)
		s.mu.Lock()
	}
	s.markIdle(set)
}

// markIdle marks a follower set as idle, and frees it if it has no members. The caller must hold
// s.mu.
func (s *sink) markIdle(set *followerSet) {
	set.work = nil
	if len(set.members) == 0 {
		s.sets.release(set)
	}
}

// perform executes the operation o on a busy follower set. Meanwhile, other goroutines can only
// post messages to the set or remove links from it.
func (s *sink) perform(ctx context.Context, set *followerSet, o op) {
	switch o.kind {
	case opFollow:
		s.follow(ctx, set, o)
	case opUnfollow:
		s.unfollow(set, o.link)
	case opCount:
		s.setCount(set, o)
	case opRelease:
		s.release(set, o.channel, o.subscribers)
	}
}
