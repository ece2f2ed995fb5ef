package poll

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestCallsOnAnInvalidDescriptorReportTheFailure(t *testing.T) {
	t.Parallel()
	if got := Events(-1, make([]unix.EpollEvent, 1)); got != 0 {
		t.Errorf("Events = %d, want 0", got)
	}
	if got := Unacknowledged(-1); got != -1 {
		t.Errorf("Unacknowledged = %d, want -1", got)
	}
	if err := Control(-1, unix.EPOLL_CTL_ADD, -1, unix.EpollEvent{}); err != unix.EBADF {
		t.Errorf("Control = %v, want EBADF", err)
	}
}
