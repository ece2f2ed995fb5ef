package zookeeper

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"
)

func sessionEvent(state zk.State) zk.Event { return zk.Event{Type: zk.EventSession, State: state} }

func TestEventInvalidatesCacheOnce(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name           string
		event          zk.Event
		watched, stale bool
	}{
		{"its watch fires", zk.Event{Type: zk.EventNodeChildrenChanged, Path: "/a"}, false, false},
		{"another watch fires", zk.Event{Type: zk.EventNodeChildrenChanged, Path: "/b"}, true, false},
		{"the client reconnects", sessionEvent(zk.StateHasSession), true, true},
		{"the session expires", sessionEvent(zk.StateExpired), false, false},
	} {
		var in inbox
		in.add(row.event)

		d := &dir{watched: true}
		in.applyTo(map[string]*dir{"/a": d})
		if d.watched != row.watched || d.stale != row.stale {
			t.Errorf("%s: the cache is %+v, want watched = %t and stale = %t", row.name, d, row.watched, row.stale)
		}

		d = &dir{watched: true}
		in.applyTo(map[string]*dir{"/a": d})
		if !d.watched || d.stale {
			t.Errorf("%s: the event is applied twice", row.name)
		}
	}
}

func TestWhenSessionIsRefusedPermanently(t *testing.T) {
	t.Parallel()
	const timeout, long = time.Second, minRefusalTimeouts * time.Second
	for _, row := range []struct {
		name       string
		refusals   int
		duration   time.Duration
		hasSession bool
		want       bool
	}{
		{"often and for long", maxRefusals, long, false, true},
		{"not often", maxRefusals - 1, long, false, false},
		{"not for long", maxRefusals, long - 1, false, false},
		{"the last attempt succeeds", maxRefusals, long, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var in inbox
			in.add(sessionEvent(zk.StateConnected))
			time.Sleep(row.duration)
			for range row.refusals - 1 {
				in.add(sessionEvent(zk.StateConnected))
			}
			if row.hasSession {
				in.add(sessionEvent(zk.StateHasSession))
			}

			if got := in.isRefusedPermanently(timeout); got != row.want {
				t.Errorf("%s: isRefusedPermanently() = %t, want %t", row.name, got, row.want)
			}
		})
	}
}
