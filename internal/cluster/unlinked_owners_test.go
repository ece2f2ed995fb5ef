package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/store/memory"
)

// fakeLease is a cluster.Processes in which the node n2 is always running.
type fakeLease struct {
	began atomic.Int64 // in Unix nanoseconds
}

func (*fakeLease) Others(context.Context) ([]cluster.Process, bool) { return nil, true }
func (*fakeLease) Active() []cluster.Process                        { return []cluster.Process{{Name: "n2"}} }
func (l *fakeLease) ActiveSince(time.Time) []cluster.Process        { return l.Active() }
func (l *fakeLease) IsHeldSince(t time.Time) bool                   { return l.began.Load() <= t.UnixNano() }
func (*fakeLease) Err() error                                       { return nil }

// Another node stores a message for a key whose owner is absent, and never notifies that owner. The
// owner's own ring does not change.
func TestAbsentOwnerFindsMessagesOfInterimOwner(t *testing.T) {
	t.Parallel()
	for _, absence := range []string{"frozen", "without registry and links"} {
		t.Run(absence, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
				lease, dialer := new(fakeLease), newFaultyDialer()
				owner := b.start(t, shared, "n1", func(cfg *cluster.Config) {
					cfg.Processes = lease
					dialer.install(cfg)
				})
				nodes := []*node{owner, b.start(t, shared, "n2", nil)}
				waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
				key := ownedKeys(nodes)[0]
				owner.subscribe(t, key)
				owner.push(t, key, "1", time.Hour)

				interim := new(fakeRegistry).start(t, shared, "interim", nil)
				interim.push(t, key, "2", time.Hour)
				if absence == "frozen" {
					lease.began.Store(time.Now().UnixNano() + 1)
				} else {
					owner.registry.isLost.Store(true)
					dialer.cut(nodes[1])
				}
				owner.wantPayloads(t, key, "1", "2")
			})
		})
	}
}

func TestNewOwnerFindsMessageOfOldOwnerThatCrashes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		old := b.start(t, shared, "n1", nil)
		waitFor(t, "the old owner has joined", old.Joined)
		old.registry.setReporting(false)
		owner := b.start(t, shared, "n2", func(cfg *cluster.Config) { cfg.Processes = new(fakeLease) })
		waitFor(t, "the new owner has joined", owner.Joined)
		key := ownedKeys([]*node{owner})[0]
		owner.subscribe(t, key)

		old.push(t, key, "1", time.Hour)
		old.kill()
		owner.wantPayloads(t, key, "1")
	})
}

// endingLease is a cluster.Processes with one other process, until the field is set to nil.
type endingLease struct {
	fakeLease
	other atomic.Pointer[cluster.Process]
}

func (l *endingLease) ActiveSince(time.Time) []cluster.Process { return l.Active() }

func (l *endingLease) Active() []cluster.Process {
	if p := l.other.Load(); p != nil {
		return []cluster.Process{*p}
	}
	return nil
}

func TestNewOwnerFindsMessageOfUnlinkedOwnerThatCrashes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		lease, dialer := new(endingLease), newFaultyDialer()
		old := b.start(t, shared, "n1", nil)
		owner := b.start(t, shared, "n2", func(cfg *cluster.Config) {
			cfg.Processes = lease
			dialer.install(cfg)
		})
		time.Sleep(time.Minute)
		hello, _ := owner.links.To("n1").Hello()
		lease.other.Store(&cluster.Process{Name: "n1", Instance: hello.Instance})
		key := ownedKeys([]*node{old})[0]

		dialer.cut(old)
		time.Sleep(time.Second)
		old.registry.setReporting(false)
		old.registry.remove()
		time.Sleep(5 * time.Second)
		owner.subscribe(t, key)

		old.push(t, key, "1", time.Hour)
		old.kill()
		lease.other.Store(nil)
		owner.wantPayloads(t, key, "1")
	})
}

// A node starts while another one is cut off. That one returns with an outdated ring, stores a
// message, and crashes before the two have had a link.
func TestOwnerFindsMessageOfProcessThatWasNeverLinked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		lease := new(endingLease)
		owner := b.start(t, shared, "n2", func(cfg *cluster.Config) { cfg.Processes = lease })
		b.change(func() {
			b.nodes = append(b.nodes, cluster.Node{Name: "n1", Weight: 1, Admin: []string{"unreachable:1"}})
		})
		time.Sleep(time.Minute)
		key := ownedKeys([]*node{owner})[0]
		owner.subscribe(t, key)

		stranger := new(fakeRegistry).start(t, shared, "n1", nil)
		lease.other.Store(&cluster.Process{Name: "n1", Instance: "never linked"})
		time.Sleep(2 * time.Second)
		stranger.push(t, key, "1", time.Hour)
		stranger.kill()
		lease.other.Store(nil)

		owner.wantPayloads(t, key, "1")
	})
}
