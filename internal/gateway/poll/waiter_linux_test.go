package poll

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// newTestWaiter returns a Waiter that watches one eventfd, and that eventfd.
func newTestWaiter(t *testing.T) (w *Waiter, event int) {
	t.Helper()
	must := func(fd int, err error) int {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(fd) })
		return fd
	}
	epoll, event := must(unix.EpollCreate1(unix.EPOLL_CLOEXEC)), must(unix.Eventfd(0, unix.EFD_CLOEXEC))
	if err := Control(epoll, unix.EPOLL_CTL_ADD, event, unix.EpollEvent{Events: unix.EPOLLIN}); err != nil {
		t.Fatal(err)
	}
	w, err := NewWaiter(epoll)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w, event
}

// The event races with the start of the wait, after busy periods of different lengths.
func TestWaiterMissesNoEvent(t *testing.T) {
	w, event := newTestWaiter(t)
	for round := range 5000 {
		for range round % (2 * muteAfter) {
			w.Wait(false)
		}
		w.SetDeadline(time.Now().Add(time.Minute))
		go unix.Write(event, []byte{1, 0, 0, 0, 0, 0, 0, 0})
		if got := w.Wait(true); len(got) != 1 {
			t.Fatalf("round %d: Wait returned %d events, want 1", round, len(got))
		}
		unix.Read(event, make([]byte, 8))
	}
	w.SetDeadline(time.Now())
	if got := w.Wait(true); len(got) != 0 {
		t.Errorf("Wait returned %d events after the deadline, want 0", len(got))
	}
}

func TestBusyWaiterDoesNotWakeGoPoller(t *testing.T) {
	w, event := newTestWaiter(t)
	unix.Write(event, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	for calls := range 2 * muteAfter {
		if got, want := Events(w.outer, make([]unix.EpollEvent, 1)) > 0, calls < muteAfter; got != want {
			t.Errorf("after %d calls of Wait, Go's poller sees the event: %v, want %v", calls, got, want)
		}
		w.Wait(true)
	}
}
