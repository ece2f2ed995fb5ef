package gateway

import (
	"testing"
	"testing/synctest"
	"time"
)

// shutdownCounter counts how often the writing side of a socket is shut down.
type shutdownCounter struct {
	poller
	shutdowns int
}

func (s *shutdownCounter) shutdown(*loop, *conn) { s.shutdowns++ }

func TestTruncatedResponseEndsAtMostOnceAfterItsPause(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name      string
		meanwhile func(*loop, *conn)
		want      int
	}{
		{"nothing happens", func(*loop, *conn) {}, 1},
		{"the client leaves", func(l *loop, c *conn) { l.closeNow(c, PeerClosed) }, 0},
		{"the socket is shut down", (*loop).shutDown, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newRedisLoop(t)
			c, counter := f.dialWith(plainProtocol{}), &shutdownCounter{poller: f.poll}
			f.poll = counter
			f.lingerAfterPause(c)
			tt.meanwhile(f.loop, c)

			time.Sleep(truncationPause)
			synctest.Wait()
			f.turn()
			if counter.shutdowns != tt.want {
				t.Errorf("%s: the socket was shut down %d times, want %d", tt.name, counter.shutdowns, tt.want)
			}
		})
	}
}
