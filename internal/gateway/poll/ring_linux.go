package poll

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Ring is an io_uring that sends to many sockets in one system call. It is used only for
// non-blocking sends. Each send completes before the call returns, so the ring is empty between
// calls, and the buffers need not outlive a call. A ring is not safe for concurrent use, but it is
// not tied to a thread.
//
// The layout of the memory shared with the kernel follows io_uring_setup(2) and linux/io_uring.h.
type Ring[T any] struct {
	fd int
	// shared is the mapped memory that holds the heads and tails of both queues, and the completion
	// entries.
	shared  []byte
	entries []byte // the submission queue entries

	sqTail *uint32 // tail of the submission queue; written by this process
	sqHead *uint32 // head of the submission queue; written by the kernel
	cqTail *uint32 // tail of the completion queue; written by the kernel
	cqHead *uint32 // head of the completion queue; written by this process
	sqes   []sqe   // the submission queue; its length is a power of two
	cqes   []cqe   // the completion queue; its length is a power of two

	// inFlight holds the current sends. Storing them here forces their buffers onto the heap, which
	// is necessary because a stack may move while the kernel reads from it.
	inFlight []Send[T]
}

// sqe is struct io_uring_sqe, a submission queue entry.
type sqe struct {
	opcode   uint8
	_        uint8
	_        uint16
	fd       int32
	_        uint64
	addr     uint64
	len      uint32
	msgFlags uint32
	userData uint64
	_        [3]uint64
}

// cqe is struct io_uring_cqe, a completion queue entry.
type cqe struct {
	userData uint64
	res      int32
	_        uint32
}

// ringParams is struct io_uring_params. The kernel fills in the sizes of the queues and their
// offsets in shared memory.
type ringParams struct {
	sqEntries, cqEntries uint32
	_                    [3]uint32
	features             uint32
	_                    [4]uint32

	sq struct {
		head, tail uint32
		_          [4]uint32
		array      uint32
		_          [3]uint32
	}
	cq struct {
		head, tail uint32
		_          [3]uint32
		cqes       uint32
		_          [4]uint32
	}
}

// Constants from linux/io_uring.h.
const (
	opSend         = 26
	enterGetEvents = 1 << 0
	featSingleMmap = 1 << 0
	featNoDrop     = 1 << 1
	offSQRing      = 0
	offSQEs        = 0x10000000
)

// errRing means that the kernel's io_uring lacks a required feature or behavior.
var errRing = errors.New("io_uring does not do what it should")

// OpenRing creates and tests a ring. The size is the maximum number of sends at a time, and must be
// a power of two.
func OpenRing[T any](size uint32) (*Ring[T], error) {
	var p ringParams
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, uintptr(size), uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil, fmt.Errorf("io_uring_setup: %w", errno)
	}
	r := &Ring[T]{fd: int(fd)}
	err := r.mapMemory(&p)
	if err == nil {
		err = r.probe()
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// mapMemory maps the memory that is shared with the kernel.
func (r *Ring[T]) mapMemory(p *ringParams) (err error) {
	if need := uint32(featSingleMmap | featNoDrop); p.features&need != need {
		return errRing
	}
	const prot, flags = unix.PROT_READ | unix.PROT_WRITE, unix.MAP_SHARED | unix.MAP_POPULATE
	size := max(int(p.sq.array)+4*int(p.sqEntries), int(p.cq.cqes)+int(unsafe.Sizeof(cqe{}))*int(p.cqEntries))
	if r.shared, err = unix.Mmap(r.fd, offSQRing, size, prot, flags); err != nil {
		return fmt.Errorf("mmap of io_uring: %w", err)
	}
	if r.entries, err = unix.Mmap(r.fd, offSQEs, int(unsafe.Sizeof(sqe{}))*int(p.sqEntries), prot, flags); err != nil {
		return fmt.Errorf("mmap of io_uring: %w", err)
	}
	r.sqHead, r.sqTail = sharedAt[uint32](r.shared, p.sq.head), sharedAt[uint32](r.shared, p.sq.tail)
	r.cqHead, r.cqTail = sharedAt[uint32](r.shared, p.cq.head), sharedAt[uint32](r.shared, p.cq.tail)
	r.sqes = unsafe.Slice(sharedAt[sqe](r.entries, 0), p.sqEntries)
	r.cqes = unsafe.Slice(sharedAt[cqe](r.shared, p.cq.cqes), p.cqEntries)
	order := unsafe.Slice(sharedAt[uint32](r.shared, p.sq.array), p.sqEntries)
	for i := range order {
		order[i] = uint32(i)
	}
	return nil
}

// sharedAt returns a pointer to the T at offset in the shared memory b.
func sharedAt[T any](b []byte, offset uint32) *T { return (*T)(unsafe.Pointer(&b[offset])) }

// Close releases the ring. Further calls of Send fail, and further calls of Close do nothing.
func (r *Ring[T]) Close() {
	if r.entries != nil {
		unix.Munmap(r.entries)
	}
	if r.shared != nil {
		unix.Munmap(r.shared)
	}
	if r.fd >= 0 {
		unix.Close(r.fd)
	}
	*r = Ring[T]{fd: -1}
}

// Send performs the sends, which must fit into the ring, and sets the result of each. After an
// error, sends[n:] have not been attempted and the ring is unusable.
func (r *Ring[T]) Send(sends []Send[T]) (n int, err error) {
	if r.shared == nil {
		return 0, os.ErrClosed
	}
	r.inFlight = sends
	defer func() { r.inFlight = nil }()
	tail := *r.sqTail
	for i := range sends {
		s := &sends[i]
		s.Result = -int32(unix.EIO) // The kernel's completion entry overwrites this result.
		r.sqes[tail&uint32(len(r.sqes)-1)] = sqe{
			opcode: opSend, fd: s.FD, addr: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(s.Bytes)))), len: uint32(len(s.Bytes)),
			msgFlags: sendFlags, userData: uint64(i),
		}
		tail++
	}
	atomic.StoreUint32(r.sqTail, tail)
	for got, tries := 0, 0; got < len(sends); tries++ {
		err := r.enter(len(sends)-n, len(sends)-got)
		n = len(sends) - int(tail-atomic.LoadUint32(r.sqHead))
		got += r.reap(sends)
		if err != nil || tries == maxSubmitAttempts {
			return n, errors.Join(err, errRing)
		}
	}
	return n, nil
}

// maxSubmitAttempts limits how often the same sends are submitted again. The kernel accepts them at
// once unless it is out of memory.
const maxSubmitAttempts = 100

// enter calls io_uring_enter with the number of entries to submit and the number of completions to
// wait for.
func (r *Ring[T]) enter(submit, complete int) error {
	_, _, errno := unix.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), uintptr(submit), uintptr(complete), enterGetEvents, 0, 0)
	switch errno {
	case 0, unix.EINTR, unix.EAGAIN, unix.EBUSY:
		return nil
	}
	return fmt.Errorf("io_uring_enter: %w", errno)
}

// reap copies the results of new completions to sends, and returns their number.
func (r *Ring[T]) reap(sends []Send[T]) (n int) {
	head, tail := *r.cqHead, atomic.LoadUint32(r.cqTail)
	for ; head != tail; head++ {
		c := &r.cqes[head&uint32(len(r.cqes)-1)]
		sends[c.userData].Result = c.res
		n++
	}
	atomic.StoreUint32(r.cqHead, head)
	return n
}

// probe checks that sends complete immediately, both on a socket with free space and on a full one.
func (r *Ring[T]) probe() error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("socketpair: %w", err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	full := make([]byte, 64<<10)
	for SendOne(int32(pair[1]), full) > 0 {
		continue
	}
	sends := []Send[T]{{FD: int32(pair[0]), Bytes: full[:1]}, {FD: int32(pair[1]), Bytes: full}}
	if _, err := r.Send(sends); err != nil {
		return err
	}
	if sends[0].Result != 1 || sends[1].Result != -int32(unix.EAGAIN) {
		return fmt.Errorf("%w: sends answered %d and %d", errRing, sends[0].Result, sends[1].Result)
	}
	return nil
}
