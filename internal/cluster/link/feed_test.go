package link_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// A client's commands reach the node that holds its session, with arbitrary bytes and under high
// concurrency.
func TestFeedClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, two, to := startMemoryPair(t, nil)
		largest := strings.Repeat("\r\n\x00ž", link.MaxFeed/5)
		if found, err := to.FeedClient(t.Context(), []byte("known"), []byte(largest)); !found || err != nil {
			t.Errorf("FeedClient of %d bytes = %v, %v", len(largest), found, err)
		}
		if found, err := to.FeedClient(t.Context(), []byte("gone"), []byte("x")); found || err != nil {
			t.Errorf("FeedClient of a session that is unknown = %v, %v", found, err)
		}
		two.keys.mu.Lock()
		if len(two.keys.fed) != 2 || two.keys.fed[0] != largest || two.keys.fed[1] != "x" {
			t.Errorf("the node got %d commands that differ from those sent", len(two.keys.fed))
		}
		two.keys.mu.Unlock()
		if _, err := to.FeedClient(t.Context(), []byte("known"), make([]byte, link.MaxFeed+1)); !errors.Is(err, message.ErrTooLarge) || !to.Up() {
			t.Errorf("FeedClient of too many bytes = %v, link up: %v", err, to.Up())
		}
		var feeding sync.WaitGroup
		for range 500 {
			feeding.Go(func() {
				if found, err := to.FeedClient(t.Context(), []byte("known"), []byte("x")); !found {
					t.Errorf("one of 500 at the same time: %v", err)
				}
			})
		}
		feeding.Wait()
	})
}

// FeedClient times out if the peer hangs, however many calls are waiting, and other requests are
// still answered meanwhile.
func TestFeedClientTimesOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, _, to := startMemoryPair(t, nil)
		started := time.Now()
		var feeding sync.WaitGroup
		for range 100 {
			feeding.Go(func() {
				if found, err := to.FeedClient(t.Context(), []byte("hangs"), []byte("x")); found || err != nil && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("FeedClient = %v, %v, want that its time is over", found, err)
				}
			})
		}
		for ; time.Since(started) < 2*time.Second; time.Sleep(100 * time.Millisecond) {
			if _, err := to.Stats(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		feeding.Wait()
		if took := time.Since(started); took > 3*time.Second {
			t.Errorf("FeedClient took %v, want at most 3 s", took)
		}
		one.links.SetPeers([]link.Peer{{Name: "gone"}})
		if found, err := one.links.To("gone").FeedClient(t.Context(), []byte("known"), []byte("x")); found || err == nil {
			t.Errorf("FeedClient of a node without a link = %v, %v", found, err)
		}
	})
}

// FEED is not sent to a node that does not announce the feature, because that node would close the
// link.
func TestFeedClientRequiresFeature(t *testing.T) {
	t.Parallel()
	one, s := linkToRawPeer(t)
	to := one.links.To("n2")
	session := []byte("a secret of a client")
	found, err := to.FeedClient(t.Context(), session, []byte("x"))
	if found || err == nil || bytes.Contains(fmt.Append(nil, err), session) {
		t.Errorf("FeedClient = %v, %v", found, err)
	}
	to.NotifyStored("k")
	for {
		if c := s.readCommand(t); len(c) != 1 || c[0] != "BEAT" {
			if fmt.Sprint(c) != "[LOOK k]" {
				t.Errorf("the node is sent %q", c)
			}
			return
		}
	}
}
