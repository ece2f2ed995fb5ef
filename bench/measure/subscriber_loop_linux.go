package measure

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/cluster/ring"
)

const (
	maxConnecting  = 256     // maximum number of connections being opened at a time
	connsPerSource = 10_000  // connections from one loopback address, well below the ephemeral ports
	readBytes      = 1 << 16 // size of the read buffer

	wakeEvent = -1 // identifies the eventfd in epoll events
)

// plan describes a run to a subscriber loop. It is sent through a pipe to workers in other
// processes.
type plan struct {
	Subject string // name of the subject, which determines the protocol
	Target  Target
	Shared  bool     // all connections subscribe to one key
	Key     string   // the shared key, or the prefix of all keys
	Servers []string // public addresses, assigned to connections in turn
	// Owners holds the node names of a cluster. If it is not empty, all keys are chosen so that the
	// first node owns them.
	Owners []string
	// index of this subscriber loop; it serves the connections Part, Part+Parts, and so on
	Part  int
	Parts int // number of subscriber loops

	ring *ring.Ring // ring of Owners, built on first use
}

// keyOf returns the key of connection i, where i counts the connections of all subscriber loops.
func (p *plan) keyOf(i int) string {
	if p.Shared {
		return p.ownedKey(p.Key)
	}
	return p.ownedKey(fmt.Sprintf("%s-%06d", p.Key, i))
}

// ownedKey returns the first of key, key.1, key.2, … that belongs to Owners[0]. Without Owners it
// returns key.
func (p *plan) ownedKey(key string) string {
	if len(p.Owners) == 0 {
		return key
	}
	if p.ring == nil {
		p.ring = ringOf(p.Owners)
	}
	name := key
	for i := 1; p.ring.Owner(name) != p.Owners[0]; i++ {
		name = fmt.Sprintf("%s.%d", key, i)
	}
	return name
}

// number converts the index i within this subscriber loop to the connection's number among all
// subscriber loops.
func (p *plan) number(i int) int { return p.Part + i*p.Parts }

// subscriberLoop serves many subscribers with one epoll set and one goroutine.
type subscriberLoop struct {
	plan
	clock
	epoll       int
	wake        *os.File         // eventfd that interrupts epoll_wait
	servers     []netip.AddrPort // resolved from plan.Servers
	codec       subscriberCodec
	poller      poller           // the codec if it implements poller, or nil
	interactive interactiveCodec // the codec if it implements interactiveCodec, or nil
	subscribers []subscriber     // indexed by the number in their epoll events
	scheduled   []scheduledConn  // connections to be opened, in the order they are due
	opening     int              // connections that are not subscribed yet

	receiverCounts []int // with Shared, how many connections have received each sequence number
	delivered      int   // messages that have reached all their subscribers
	arrived        int   // deliveries to all connections, without duplicates
	usesTLS        bool  // connections use TLS
	handshakes     chan handshakeResult
	stats

	buf    []byte // read buffer
	out    []byte // request buffer
	events []unix.EpollEvent
}

// scheduledConn is a connection to be opened.
type scheduledConn struct {
	i int
	// due is when to open the connection; 0 means immediately. If the connection is opened later,
	// the delay counts as latency.
	due time.Duration
}

type subscriber struct {
	fd           int           // socket; -1 if the connection is closed
	socket       *socketConn   // reads from fd
	resumes      bool          // the client has been subscribed before, so it resumes
	hello        []byte        // first request, sent once the socket is connected; then nil
	tlsConn      *tls.Conn     // nil without TLS, or before the socket is connected
	due          time.Duration // when the connection was scheduled to open
	subscribedAt time.Duration // when it was subscribed; 0 if it is not subscribed
	partial      []byte        // start of an incomplete item
	document     []byte        // the last message with the protocol Deltas
	sequenceTracker
}

func newSubscriberLoop(p plan) (*subscriberLoop, error) {
	servers, err := resolve(p.Servers)
	if err != nil {
		return nil, err
	}
	subject, err := new(Config).findSubject(p.Subject)
	if err != nil {
		return nil, err
	}
	clock, err := newClock()
	if err != nil {
		return nil, err
	}
	epoll, wake, err := newEpoll()
	if err != nil {
		return nil, err
	}
	d := subject.subscriberCodec(&p.Target)
	a, _ := d.(poller)
	t, _ := d.(interactiveCodec)
	return &subscriberLoop{
		plan: p, clock: clock, epoll: epoll, wake: wake,
		servers: servers, codec: d, poller: a, interactive: t,
		usesTLS: protocolOf(subject).usesTLS(), handshakes: make(chan handshakeResult, maxConnecting),
		stats: newStats(), buf: make([]byte, readBytes), events: make([]unix.EpollEvent, 512),
	}, nil
}

// resolve resolves addrs to IPv4 addresses.
func resolve(addrs []string) (all []netip.AddrPort, err error) {
	for _, text := range addrs {
		addr, err := net.ResolveTCPAddr("tcp4", text)
		if err != nil {
			return nil, err
		}
		at := addr.AddrPort()
		all = append(all, netip.AddrPortFrom(at.Addr().Unmap(), at.Port()))
	}
	return all, nil
}

// serverOf returns the address for connection i.
func (s *subscriberLoop) serverOf(i int) netip.AddrPort {
	return s.servers[s.number(i)%len(s.servers)]
}

// newEpoll makes an epoll set with an eventfd in it.
func newEpoll() (epoll int, wake *os.File, err error) {
	if epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return -1, nil, fmt.Errorf("epoll_create: %w", err)
	}
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err == nil {
		err = unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: wakeEvent})
	}
	if err != nil {
		unix.Close(epoll)
		return -1, nil, fmt.Errorf("eventfd: %w", err)
	}
	return epoll, os.NewFile(uintptr(fd), "eventfd"), nil
}

// wakeUp interrupts the current or next call of poll. Any goroutine may call it.
func (s *subscriberLoop) wakeUp() { s.wake.Write([]byte{1, 0, 0, 0, 0, 0, 0, 0}) }

// close closes all connections.
func (s *subscriberLoop) close() {
	for i := range s.subscribers {
		s.closeConn(&s.subscribers[i])
	}
	s.wake.Close()
	unix.Close(s.epoll)
}

// closeConn closes a connection with a TCP reset. A normal close would leave thousands of ports in
// TIME_WAIT for a minute.
func (s *subscriberLoop) closeConn(c *subscriber) {
	if c.fd < 0 {
		return
	}
	unix.SetsockoptLinger(c.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	unix.Close(c.fd)
	if c.subscribedAt == 0 {
		s.opening--
	}
	c.fd, c.subscribedAt, c.partial, c.hello, c.tlsConn = -1, 0, nil, nil, nil
}

// grow schedules new connections until there are n, at most rate per second. A rate of 0 means no
// limit.
func (s *subscriberLoop) grow(n int, rate float64) {
	start, have := s.now(), len(s.subscribers)
	for i := have; i < n; i++ {
		s.subscribers = append(s.subscribers, subscriber{fd: -1})
		pending := scheduledConn{i: i}
		if rate > 0 {
			pending.due = start + time.Duration(float64(i-have)/rate*float64(time.Second))
		}
		s.scheduled = append(s.scheduled, pending)
	}
}

// openDue opens connections that are due.
func (s *subscriberLoop) openDue() error {
	for len(s.scheduled) > 0 && s.opening < maxConnecting {
		now := s.now()
		next := s.scheduled[0]
		if next.due > now {
			return nil
		}
		if next.due == 0 {
			next.due = now
		}
		s.scheduled = s.scheduled[1:]
		if err := s.open(next.i, next.due); err != nil {
			return fmt.Errorf("connection %d to %s: %w", s.number(next.i)+1, s.serverOf(next.i), err)
		}
	}
	return nil
}

// isComplete reports whether every scheduled connection is subscribed or was closed by the server.
func (s *subscriberLoop) isComplete() bool { return s.opening == 0 && len(s.scheduled) == 0 }

// open opens connection i. A client that has been subscribed before resumes.
func (s *subscriberLoop) open(i int, due time.Duration) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("socket: %w (more --processes have more descriptors than ulimit -n gives one)", err)
	}
	c := &s.subscribers[i]
	c.fd, c.socket, c.due = fd, &socketConn{fd: fd}, due
	if s.interactive != nil {
		c.hello = s.interactive.open()
	} else {
		c.hello = s.subscribeRequest(i)
	}
	s.opening++
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1); err != nil {
		return fmt.Errorf("ask for times of arrival: %w", err)
	}
	at := s.serverOf(i)
	if err := s.bind(fd, i, at); err != nil {
		return err
	}
	server := &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	if err := unix.Connect(fd, server); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return fmt.Errorf("connect: %w", err)
	}
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT, Fd: int32(i)}
	return unix.EpollCtl(s.epoll, unix.EPOLL_CTL_ADD, fd, &event)
}

// subscribeRequest returns the subscribe request of connection i, or its resume request if it has
// been subscribed before.
func (s *subscriberLoop) subscribeRequest(i int) []byte {
	c, key := &s.subscribers[i], s.keyOf(s.number(i))
	if d, ok := s.codec.(*centrifuge); ok && d.hasUsers {
		d.token = signJWT(userName(s.number(i)))
	}
	if r, ok := s.codec.(resumer); ok && c.resumes {
		return r.resume(key, c.lastID)
	}
	return s.codec.hello(key)
}

// bind binds connection i to one of the source addresses 127.0.0.1, 127.0.0.2, …, so that ports do
// not run out. The port is chosen later, by connect.
func (s *subscriberLoop) bind(fd, i int, server netip.AddrPort) error {
	if !server.Addr().IsLoopback() {
		return nil
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1); err != nil {
		return fmt.Errorf("bind: %w", err)
	}
	source := &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, byte(1 + s.number(i)/connsPerSource)}}
	if err := unix.Bind(fd, source); err != nil {
		return fmt.Errorf("bind to %v: %w", source.Addr, err)
	}
	return nil
}
