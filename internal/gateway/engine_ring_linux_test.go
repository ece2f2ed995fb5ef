package gateway

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"gopush/internal/gateway/poll"
)

// newTestEpoll returns a poller for the given engine.
func newTestEpoll(t *testing.T, engine Engine) *epoll {
	t.Helper()
	NeedEngine(t, engine)
	p, err := newPoller(&Config{Engine: engine, Log: slog.New(slog.DiscardHandler)}, new(atomic.Int64))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.end)
	return p.(*epoll)
}

// sockets returns n pairs of connected sockets.
func sockets(t *testing.T, n int) (ours, peers []int) {
	t.Helper()
	for range n {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			unix.Close(pair[0])
			unix.Close(pair[1])
		})
		ours, peers = append(ours, pair[0]), append(peers, pair[1])
	}
	return ours, peers
}

// io_uring and sendto give the same result for each kind of socket: one that accepts everything,
// one that accepts a part, a full one, one whose peer has shut down, and an invalid descriptor.
func TestBatchHasResultForEachSocket(t *testing.T) {
	t.Parallel()
	for name, engine := range map[string]Engine{"io_uring": EngineRing, "epoll": EngineEpoll} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newTestEpoll(t, engine)
			ours, peers := sockets(t, 4)
			big := bytes.Repeat([]byte("big"), 1<<20)
			for poll.SendOne(int32(ours[2]), big) > 0 {
				continue
			}
			// Shut the socket down instead of closing it, or the cleanup could close a reused
			// descriptor number.
			unix.Shutdown(peers[3], unix.SHUT_RDWR)
			small := []byte("small")
			sends := []batchEntry{
				{FD: int32(ours[0]), Bytes: small},
				{FD: int32(ours[1]), Bytes: big},
				{FD: int32(ours[2]), Bytes: small},
				{FD: int32(ours[3]), Bytes: small},
				{FD: -1, Bytes: small},
			}
			// The second and third rounds check that the io_uring continues at the right position
			// in its queues.
			for round := range 3 {
				e.sendAll(sends)
				part := round == 0 && sends[1].Result > 0 && int(sends[1].Result) < len(big)
				full := round > 0 && sends[1].Result == -int32(unix.EAGAIN)
				if !part && !full {
					t.Errorf("round %d: a socket that takes a part answered %d of %d", round, sends[1].Result, len(big))
				}
				for i, want := range map[int]int32{0: 5, 2: -int32(unix.EAGAIN), 3: -int32(unix.EPIPE), 4: -int32(unix.EBADF)} {
					if got := sends[i].Result; got != want {
						t.Errorf("round %d: send %d answered %d, want %d", round, i, got, want)
					}
				}
			}
			got := make([]byte, 100)
			if n, err := unix.Read(peers[0], got); string(got[:max(n, 0)]) != strings.Repeat("small", 3) {
				t.Errorf("the first peer read %q, %v, want small three times", got[:max(n, 0)], err)
			}
		})
	}
}

// If the ring fails while the node is running, no output is lost.
func TestSendsFallBackAfterRingFailure(t *testing.T) {
	t.Parallel()
	e := newTestEpoll(t, EngineRing)
	ours, peers := sockets(t, maxBatch)
	sends := make([]batchEntry, maxBatch)
	for i := range sends {
		sends[i] = batchEntry{FD: int32(ours[i]), Bytes: []byte{byte(i)}}
	}
	e.ring.Close()
	e.sendAll(sends)
	if n := e.rings.Load(); e.ring != nil || n != 0 {
		t.Errorf("the ring is still in use, and %d are counted", n)
	}
	for i, peer := range peers {
		var got [2]byte
		if n, err := unix.Read(peer, got[:]); n != 1 || got[0] != byte(i) {
			t.Errorf("peer %d read %v, %v, want its own number once", i, got[:max(n, 0)], err)
		}
	}
}

func TestTheHelperSendsWithAndWithoutItsRing(t *testing.T) {
	t.Parallel()
	e := newTestEpoll(t, EngineRing)
	ours, peers := sockets(t, helperPortion)
	sendToAll := func(text string) {
		var sends []batchEntry
		for _, fd := range ours {
			sends = append(sends, batchEntry{FD: int32(fd), Bytes: []byte(text)})
		}
		e.help(sends)
		for i, s := range sends {
			if int(s.Result) != len(text) {
				t.Fatalf("send %d of %q answered %d", i, text, s.Result)
			}
		}
	}

	sendToAll("with,")
	e.helperRing.Close()
	sendToAll("without")

	for i, peer := range peers {
		got := make([]byte, 100)
		if n, err := unix.Read(peer, got); string(got[:max(n, 0)]) != "with,without" {
			t.Errorf("peer %d read %q, %v, want each text once", i, got[:max(n, 0)], err)
		}
	}
}

func TestBatchDoesNotAllocate(t *testing.T) {
	e := newTestEpoll(t, EngineRing)
	ours, _ := sockets(t, 2)
	sends := []batchEntry{{FD: int32(ours[0]), Bytes: []byte("1")}, {FD: int32(ours[1]), Bytes: []byte("1")}}
	if n := testing.AllocsPerRun(100, func() { e.sendAll(sends) }); n != 0 {
		t.Errorf("%v allocations for a batch, want none", n)
	}
}
