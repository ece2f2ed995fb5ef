package poll

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A Waiter lets a goroutine wait for the events of an epoll descriptor in Go's own poller. That
// needs half as many context switches as a thread that blocks in epoll_wait. A Waiter is not safe
// for concurrent use.
//
// Go's poller wakes an idle thread for every event, even while the goroutine is busy and does not
// wait. So the poller watches a second epoll descriptor, which stops passing the events on while
// the goroutine is busy.
//
//	sockets ─> inner epoll ─(muted while busy)─> outer epoll ─> Go's poller
type Waiter struct {
	inner, outer int
	file         *os.File // owns the outer descriptor
	raw          syscall.RawConn
	tryFunc      func(uintptr) bool // the method value Waiter.try, allocated once

	events    [maxEvents]unix.EpollEvent
	numEvents int
	busyCalls int // calls of Wait since the goroutine last had to sleep, at most muteAfter
}

const maxEvents = 256

// muteAfter is the number of calls of Wait without sleep after which the goroutine counts as busy.
// Muting and unmuting cost a system call each, which would not pay off for a single request.
const muteAfter = 4

// NewWaiter returns a Waiter for an epoll descriptor, which the caller still owns.
func NewWaiter(epoll int) (*Waiter, error) {
	outer, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create1: %w", err)
	}
	if err := unix.SetNonblock(outer, true); err != nil {
		unix.Close(outer)
		return nil, err
	}
	w := &Waiter{inner: epoll, outer: outer, file: os.NewFile(uintptr(outer), "epoll")}
	w.tryFunc = w.try
	w.raw, err = w.file.SyscallConn()
	if err == nil {
		err = Control(outer, unix.EPOLL_CTL_ADD, epoll, unix.EpollEvent{Events: unix.EPOLLIN})
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// SetDeadline sets the time after which Wait no longer blocks.
func (w *Waiter) SetDeadline(t time.Time) { w.file.SetReadDeadline(t) }

// Wait returns the pending events, which are valid until the next call. If block is true, it waits
// until there is an event or the deadline has passed.
func (w *Waiter) Wait(block bool) []unix.EpollEvent {
	if block {
		w.numEvents = 0
		_ = w.raw.Read(w.tryFunc) // The only possible error is the deadline.
	} else {
		w.numEvents = Events(w.inner, w.events[:])
	}
	if w.busyCalls < muteAfter {
		w.busyCalls++
		if w.busyCalls == muteAfter {
			w.forward(0)
		}
	}
	return w.events[:w.numEvents]
}

// try reports whether there are events. If there are none, the goroutine sleeps next.
func (w *Waiter) try(uintptr) bool {
	w.numEvents = Events(w.inner, w.events[:])
	if w.numEvents > 0 {
		return true
	}
	if w.busyCalls == muteAfter {
		w.forward(unix.EPOLLIN)
	}
	w.busyCalls = 0
	// A kernel might not wake Go's poller while the outer descriptor still lists the inner one as
	// ready. This call removes such an entry, or finds an event that has arrived in the meantime.
	return Events(w.outer, w.events[:1]) > 0 && w.try(0)
}

// forward sets which events of the inner descriptor reach Go's poller. It cannot fail, because the
// inner descriptor is registered with the outer one.
func (w *Waiter) forward(events uint32) {
	_ = Control(w.outer, unix.EPOLL_CTL_MOD, w.inner, unix.EpollEvent{Events: events})
}

// Close releases the Waiter.
func (w *Waiter) Close() { w.file.Close() }
