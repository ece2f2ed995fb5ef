package demo

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/client"
)

func TestLateLinesDoNotCountAsLost(t *testing.T) {
	t.Parallel()
	lines := [][]byte{[]byte("first"), []byte("last")}
	for name, c := range map[string]struct {
		noticesCrash   bool
		reconnectAfter time.Duration
		wantLost       int
	}{
		"the client notices the crash only by its heartbeat": {false, 45 * time.Second, 0},
		"the client reconnects after a long pause":           {true, 30 * time.Second, 0},
		"the client does not return":                         {true, time.Hour, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newSubscriberGroup(1, 1, []string{"node"}, lines, newPushTimes(1, len(lines)), nil)
				s := g.subscribers[0]
				s.onConnect("0")
				s.onMessage(client.Message{Payload: lines[0]})
				if c.noticesCrash {
					s.markDisconnected()
				}
				s.running.Go(func() {
					time.Sleep(c.reconnectAfter)
					s.markDisconnected()
					s.onConnect("0")
					time.Sleep(time.Second)
					s.onMessage(client.Message{Payload: lines[1]})
				})
				defer s.wait()
				err := g.waitForDelivery(t.Context())
				if lost := len(lines) - int(g.delivered.Load()); err != nil || lost != c.wantLost {
					t.Errorf("the wait ended with %v and %d lost lines, want %d", err, lost, c.wantLost)
				}
			})
		})
	}
}
