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
	delayDevice = "delay0"
	// maximum number of delayed packets from one host to another; further packets are dropped, as a
	// router would do
	maxDelayedPackets = 4096
	maxPacketSize     = 64 << 10
)

// delayer delays packets. A host routes the packets to be delayed to a TUN device instead of the
// switch. The test process reads them, holds them, and writes them to the TUN device of the
// destination host.
//
//	from: route TO/32 ──> delay0 ──> read, queue ──> delay0 of TO
type delayer struct {
	reading, waiting sync.WaitGroup

	mu     sync.Mutex
	files  map[netip.Addr]*os.File
	queues map[[2]netip.Addr]*delayQueue // by source and destination address
}

// delayQueue is the queue of delayed packets from one host to another. It is kept after the delay
// has ended.
type delayQueue struct {
	delay   time.Duration // guarded by delayer.mu
	packets chan packet
}

// packet is a delayed packet.
type packet struct {
	bytes []byte
	due   time.Time
}

func newDelayer() *delayer {
	return &delayer{files: map[netip.Addr]*os.File{}, queues: map[[2]netip.Addr]*delayQueue{}}
}

// addHost creates the TUN device of a host and starts reading from it.
func (l *delayer) addHost(h *Host) error {
	var file *os.File
	err := h.ns.do(func() (err error) {
		file, err = openDevice(delayDevice)
		return err
	})
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.files[netip.MustParseAddr(h.IP)] = file
	l.mu.Unlock()
	l.reading.Go(func() { l.read(file, netip.MustParseAddr(h.IP)) })
	return h.ns.ip("link set " + delayDevice + " up")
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

// delayChange says whether packets were delayed before a call of setDelay, and whether they are
// now.
type delayChange struct{ wasDelayed, isDelayed bool }

// setDelay sets the delay of packets from one host to another. 0 means no delay.
func (l *delayer) setDelay(from, to *Host, delay time.Duration) delayChange {
	addrs := [2]netip.Addr{netip.MustParseAddr(from.IP), netip.MustParseAddr(to.IP)}
	l.mu.Lock()
	defer l.mu.Unlock()
	w, found := l.queues[addrs]
	if !found && delay == 0 {
		return delayChange{}
	}
	if !found {
		w = &delayQueue{packets: make(chan packet, maxDelayedPackets)}
		l.queues[addrs] = w
		l.waiting.Go(func() { w.deliver(l.files[addrs[1]]) })
	}
	before := w.delay
	w.delay = delay
	return delayChange{wasDelayed: before > 0, isDelayed: delay > 0}
}

// read queues the packets from a host's TUN device until the device is closed.
func (l *delayer) read(file *os.File, from netip.Addr) {
	buffer := make([]byte, maxPacketSize)
	for {
		n, err := file.Read(buffer)
		if err != nil {
			return
		}
		l.enqueue(from, buffer[:n])
	}
}

// enqueue queues a packet for delayed delivery. It drops the packet if there is no queue or the
// queue is full.
func (l *delayer) enqueue(from netip.Addr, bytes []byte) {
	// Drop everything that is not an IPv4 packet. See RFC 791 section 3.1.
	if len(bytes) < 20 || bytes[0]>>4 != 4 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w, found := l.queues[[2]netip.Addr{from, netip.AddrFrom4([4]byte(bytes[16:20]))}]
	if !found {
		return
	}
	select {
	case w.packets <- packet{slices.Clone(bytes), time.Now().Add(w.delay)}:
	default:
	}
}

// deliver writes the queued packets to the destination in order, each at its due time.
func (w *delayQueue) deliver(to *os.File) {
	for p := range w.packets {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes) // If the device is closed, the packet is lost.
	}
}

// close closes the devices and waits for the goroutines that addHost and setDelay have started.
func (l *delayer) close() {
	l.mu.Lock()
	for _, file := range l.files {
		file.Close()
	}
	l.mu.Unlock()
	l.reading.Wait()
	for _, w := range l.queues {
		close(w.packets)
	}
	l.waiting.Wait()
}
