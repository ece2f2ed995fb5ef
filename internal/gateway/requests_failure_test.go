package gateway

import "testing"

// A socket may fail in the middle of any request. The connection's calls in progress must then end
// without leaking anything, and other connections must still be served.
func TestSocketFailureDuringRequestLeaksNothing(t *testing.T) {
	t.Parallel()
	for _, commands := range [][]string{
		{"PING", "PING"},
		{"HELLO 3", "SUBSCRIBE a b", "PUBLISH a x", "PING"},
		{"PSUBSCRIBE *", "PUBLISH a x", "PUNSUBSCRIBE"},
		{"XADD a * msg x", "XRANGE a - +", "XREAD BLOCK 0 STREAMS a $", "PING"},
		{"XREAD BLOCK 0 STREAMS a b $ $"},
		{"XGROUP CREATE a g 0 MKSTREAM", "XREADGROUP GROUP g one BLOCK 0 STREAMS a >", "PING"},
		{"RESET", "QUIT", "PING"},
		{"NONSENSE", "POST / HTTP/1.1"},
	} {
		f := newRedisLoop(t)
		first, failing := f.dial(), f.dial()
		f.send(first, "SUBSCRIBE a")
		f.engine.fails[failing.fd] = true
		f.send(failing, commands...)
		f.runJobs()
		f.push("a", "x") // The push also ends any blocking read of the key.
		f.turn()
		f.runJobs()
		f.mu.Lock()
		if n := f.conns.InUse(); n != 1 || f.requests.inProgress != 0 {
			t.Errorf("after %q on a socket that fails %d connections are left, want 1; %d calls are in progress", commands, n, f.requests.inProgress)
		}
		checkLedger(f.loop, t.Fatalf)
		f.mu.Unlock()
	}
}

// Messages of many keys for one connection are sent in one write, in order.
func TestMessagesOfManyKeysShareOneWrite(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c, other := f.dial(), f.dial()
	f.send(c, "SUBSCRIBE a b c d e")
	f.send(other, "SUBSCRIBE e d c b a")
	f.runJobs()
	writes, onWrite := 0, f.engine.onWrite
	f.engine.onWrite = func(fd int32, b []byte) {
		if fd == c.fd {
			writes++
		}
		onWrite(fd, b)
	}
	f.got[c.fd].Reset()
	f.mu.Lock() // Lock the loop, so that all messages are posted before any is delivered.
	want := ""
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		f.push(key, "x"+key)
		want += "*3\r\n$7\r\nmessage\r\n$1\r\n" + key + "\r\n$2\r\nx" + key + "\r\n"
	}
	f.mu.Unlock()
	f.turn()
	if got := f.got[c.fd].String(); got != want || writes != 1 {
		t.Errorf("got %q in %d writes, want %q in one", got, writes, want)
	}
}
