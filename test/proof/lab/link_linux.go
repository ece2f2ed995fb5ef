package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	linkDevice = "link0"
	// linkQueue is how many bytes may wait in each direction of a Link. Further packets are dropped.
	linkQueue = 16_000
)

// Link is a slow network between two hosts, like that of a phone with poor reception. It carries IP
// packets, so both ends have the kernel's TCP, with its buffers and retransmissions. The hosts
// belong to no Lab, and do not support Forward or rules.
type Link struct {
	Client, Server *Host

	perByte, delay time.Duration
	home           *os.File
	devices        []*os.File
	carrying       sync.WaitGroup
	isSeparate     atomic.Bool

	mu      sync.Mutex // guards the following fields
	isCut   bool
	traffic Traffic
	next    map[uint32]uint32 // the next new sequence number, by source and destination port
}

// Traffic is what a Link has carried.
type Traffic struct {
	Began       time.Time // when the first of the connections began
	Connections int
	Packets     int // in both directions
	Bytes       int // in both directions, with the headers of IP and TCP
	Download    int // bytes of the server's TCP streams, without retransmissions
	Probes      int // packets of TCP keep-alive
}

// NewLink returns a link with the given speed in each direction.
func NewLink(bytesPerSecond int, roundTrip time.Duration) (*Link, error) {
	home, err := os.Open(threadNamespacePath)
	if err != nil {
		return nil, err
	}
	l := &Link{
		Client:  &Host{Name: "client", IP: addressPrefix + ".1"},
		Server:  &Host{Name: "server", IP: addressPrefix + ".2"},
		perByte: time.Second / time.Duration(bytesPerSecond),
		delay:   roundTrip / 2,
		home:    home,
		next:    map[uint32]uint32{},
	}
	for _, h := range []*Host{l.Client, l.Server} {
		if err := l.attach(h); err != nil {
			l.Close()
			return nil, err
		}
	}
	l.carrying.Go(func() { l.carry(l.devices[0], l.devices[1], false) })
	l.carrying.Go(func() { l.carry(l.devices[1], l.devices[0], true) })
	return l, nil
}

// attach creates the namespace and the device of h. The route selects Linux's usual congestion
// control, so that results do not depend on the machine's default.
func (l *Link) attach(h *Host) (err error) {
	if h.ns, err = unshare(l.home); err != nil {
		return err
	}
	var device *os.File
	err = h.ns.do(func() (err error) {
		device, err = openDevice(linkDevice)
		return err
	})
	if err != nil {
		return err
	}
	l.devices = append(l.devices, device)
	return h.ns.ip(fmt.Sprintf(`link set lo up
link set %[1]s up mtu 1400 txqueuelen 32000
address add %[2]s/32 dev %[1]s
route add %[3]s.0/24 dev %[1]s congctl cubic`, linkDevice, h.IP, addressPrefix))
}

// lane is one direction of a Link, or of one connection after SeparateConnections.
type lane struct {
	delayQueue
	freeAt time.Time
}

// carry passes TCP packets from one device to the other, until the first is closed.
func (l *Link) carry(from, to *os.File, isDownload bool) {
	lanes := map[uint32]*lane{}
	defer func() {
		for _, q := range lanes {
			close(q.packets)
		}
	}()

	buffer := make([]byte, maxPacketSize)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		isTCP := n >= 40 && buffer[0] == 0x45 && buffer[9] == 6 // RFC 791, section 3.1
		if !isTCP {
			continue
		}

		ports, capacity := uint32(0), maxDelayedPackets
		if l.isSeparate.Load() {
			ports, capacity = binary.BigEndian.Uint32(buffer[20:]), 256
		}
		q := lanes[ports]
		if q == nil {
			q = &lane{packets: make(chan packet, capacity)}
			lanes[ports] = q
			l.carrying.Go(func() { q.deliver(to) })
		}

		wait := max(time.Until(q.freeAt), 0)
		if wait <= linkQueue*l.perByte && l.admit(buffer[:n], isDownload) {
			q.freeAt = time.Now().Add(wait + time.Duration(n)*l.perByte)
			q.packets <- packet{slices.Clone(buffer[:n]), q.freeAt.Add(l.delay)}
		}
	}
}

// SeparateConnections gives each connection the full speed, as if it came from a phone of its own.
func (l *Link) SeparateConnections() { l.isSeparate.Store(true) }

// admit reports whether the link carries a packet, and counts the packet if so.
func (l *Link) admit(p []byte, isDownload bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCut {
		return false
	}
	l.traffic.Packets++
	l.traffic.Bytes += len(p)

	const syn, ack = 0x02, 0x10 // RFC 9293, section 3.1
	segment := p[20:]
	ports, sequence := binary.BigEndian.Uint32(segment), binary.BigEndian.Uint32(segment[4:])
	size, flags := len(segment)-int(segment[12]>>4)*4, segment[13]
	switch added := int32(sequence + uint32(size) - l.next[ports]); {
	case flags&syn != 0:
		if flags&ack == 0 && added != -1 {
			l.traffic.Connections++
		}
		if l.traffic.Began.IsZero() {
			l.traffic.Began = time.Now()
		}
		l.next[ports] = sequence + 1
	case size == 0 && added == -1 && flags == ack:
		l.traffic.Probes++
	case size > 0 && added > 0:
		l.next[ports] += uint32(added)
		if isDownload {
			l.traffic.Download += int(added)
		}
	}
	return true
}

// TakeTraffic returns the traffic since the previous call.
func (l *Link) TakeTraffic() Traffic {
	l.mu.Lock()
	defer l.mu.Unlock()
	traffic := l.traffic
	l.traffic = Traffic{}
	return traffic
}

// Cut makes the link drop all further packets, without notifying either end.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = true
}

// Restore undoes Cut.
func (l *Link) Restore() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = false
}

// Close removes the link and its hosts.
func (l *Link) Close() {
	for _, device := range l.devices {
		device.Close()
	}
	l.carrying.Wait()
	l.Client.close()
	l.Server.close()
	l.home.Close()
}
