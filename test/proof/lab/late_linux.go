package lab

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	lateDevice = "late0"
	// maximum delayed packets from one host to another; more are dropped, as by a router
	lateRoom   = 4096
	mostPacket = 64 << 10
)

// latecomer delays packets. A host routes the packets to be delayed to a TUN device instead of the
// switch. The test process reads them, holds them, and writes them to the TUN device of the
// destination host.
//
//	from: route TO/32 ──> late0 ──> read, way: wait ──> late0 of TO
type latecomer struct {
	reading, waiting sync.WaitGroup

	mu    sync.Mutex
	files map[netip.Addr]*os.File
	ways  map[[2]netip.Addr]*way // from, to
}

// way is the queue of delayed packets from one host to another. It is kept after the delay has
// ended.
type way struct {
	late time.Duration // guarded by latecomer.mu
	held chan packet
}

// packet is a delayed packet.
type packet struct {
	bytes []byte
	due   time.Time
}

func newLatecomer() *latecomer {
	return &latecomer{files: map[netip.Addr]*os.File{}, ways: map[[2]netip.Addr]*way{}}
}

// add creates the TUN device of a host and starts reading from it.
func (l *latecomer) add(h *Host) error {
	var file *os.File
	err := h.space.do(func() (err error) {
		file, err = openDevice(lateDevice)
		return err
	})
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.files[netip.MustParseAddr(h.IP)] = file
	l.mu.Unlock()
	l.reading.Go(func() { l.read(file, netip.MustParseAddr(h.IP)) })
	return h.space.ip("link set " + lateDevice + " up")
}

// openDevice creates a TUN device in the namespace of the current thread.
func openDevice(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("make the device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// change says whether packets were delayed before a call of set, and whether they are now.
type change struct{ was, is bool }

// set sets the delay of packets from one host to another. 0 means no delay.
func (l *latecomer) set(from, to *Host, late time.Duration) change {
	addrs := [2]netip.Addr{netip.MustParseAddr(from.IP), netip.MustParseAddr(to.IP)}
	l.mu.Lock()
	defer l.mu.Unlock()
	w, found := l.ways[addrs]
	if !found && late == 0 {
		return change{}
	}
	if !found {
		w = &way{held: make(chan packet, lateRoom)}
		l.ways[addrs] = w
		l.waiting.Go(func() { w.deliver(l.files[addrs[1]]) })
	}
	before := w.late
	w.late = late
	return change{was: before > 0, is: late > 0}
}

// read queues the packets from a host's TUN device until the device is closed.
func (l *latecomer) read(file *os.File, from netip.Addr) {
	buffer := make([]byte, mostPacket)
	for {
		n, err := file.Read(buffer)
		if err != nil {
			return
		}
		l.hold(from, buffer[:n])
	}
}

// hold queues a packet for delayed delivery. It drops the packet if there is no queue or the queue
// is full.
func (l *latecomer) hold(from netip.Addr, bytes []byte) {
	if len(bytes) < 20 || bytes[0]>>4 != 4 { // RFC 791 section 3.1
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w, found := l.ways[[2]netip.Addr{from, netip.AddrFrom4([4]byte(bytes[16:20]))}]
	if !found {
		return
	}
	select {
	case w.held <- packet{slices.Clone(bytes), time.Now().Add(w.late)}:
	default:
	}
}

// deliver writes the queued packets to the destination in order, each at its due time.
func (w *way) deliver(to *os.File) {
	for p := range w.held {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes) // If the device is closed, the packet is lost.
	}
}

// close closes the devices and waits for the goroutines that add and set have started.
func (l *latecomer) close() {
	l.mu.Lock()
	for _, file := range l.files {
		file.Close()
	}
	l.mu.Unlock()
	l.reading.Wait()
	for _, w := range l.ways {
		close(w.held)
	}
	l.waiting.Wait()
}
