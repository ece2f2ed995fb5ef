package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/ring"
)

const (
	maxConnecting = 256     // maximum number of connections being opened at a time
	perSource     = 10_000  // connections from one loopback address, well below the ephemeral ports
	readBytes     = 1 << 16 // size of the read buffer

	wakeUp = -1 // identifies the eventfd in epoll events
)

// plan describes a run to a swarm. It is sent through a pipe to workers in other processes.
type plan struct {
	Subject string // name of the subject, which determines the protocol
	Target  Target
	Shared  bool     // all connections subscribe to one key
	Key     string   // the shared key, or the prefix of all keys
	Servers []string // public addresses, assigned to connections in turn
	// addresses for reconnecting after a server closes a connection; empty means no reconnect
	Later  []string
	Owners []string // node names of a cluster whose first node must own all keys; may be empty
	Part   int      // the connections of this swarm are numbers Part, Part + Parts, …
	Parts  int      // number of swarms

	ring *ring.Ring // ring of Owners, built on first use
}

// keyOf returns the key of connection i, where i counts the connections of all swarms.
func (p *plan) keyOf(i int) string {
	if p.Shared {
		return p.owned(p.Key)
	}
	return p.owned(fmt.Sprintf("%s-%06d", p.Key, i))
}

// owned returns the first of key, key.1, key.2, … that belongs to Owners[0]. Without Owners it
// returns key.
func (p *plan) owned(key string) string {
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

// number converts the index i within this swarm to the connection's number among all swarms.
func (p *plan) number(i int) int { return p.Part + i*p.Parts }

// swarm is many subscribers on one epoll set. One goroutine does all of their work.
type swarm struct {
	plan
	clock
	epoll       int
	wake        *os.File         // eventfd that interrupts epoll_wait
	servers     []netip.AddrPort // resolved from Servers
	later       []netip.AddrPort // resolved from Later
	dialect     dialect
	asker       asker        // the dialect if it implements asker, or nil
	talker      talker       // the dialect if it implements talker, or nil
	subscribers []subscriber // indexed by the number in their epoll events
	absent      []absence    // connections to be opened, in the order they are due
	opening     int          // connections that are not subscribed yet

	came    []int // with Shared, how many connections have received each sequence number
	through int   // messages that have reached all their subscribers
	arrived int   // deliveries to all connections, without duplicates
	secure  bool  // connections use TLS
	shaken  chan shaken
	moves   int // reconnects after a server closed or refused a connection
	outcome

	buf    []byte // read buffer
	out    []byte // request buffer
	events []unix.EpollEvent
}

// absence is a connection to be opened.
type absence struct {
	i   int
	due time.Duration // when to open it; any further wait counts as latency; 0 means immediately
}

type subscriber struct {
	fd         int           // -1: closed
	returns    bool          // the client has been subscribed before, so it resumes
	moved      int           // number of reconnects to the servers in Later
	hello      []byte        // to be sent as soon as the socket is connected; nil: sent
	secure     *tls.Conn     // nil: plain, or not connected yet
	due        time.Duration // when the connection was scheduled to open
	subscribed time.Duration // when it was subscribed; 0 if it is not subscribed
	part       []byte        // start of an incomplete item
	track
}

func newSwarm(p plan) (*swarm, error) {
	servers, err := resolve(p.Servers)
	if err != nil {
		return nil, err
	}
	later, err := resolve(p.Later)
	if err != nil {
		return nil, err
	}
	subject, err := new(Config).subject(p.Subject)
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
	d := subject.dialect(&p.Target)
	a, _ := d.(asker)
	t, _ := d.(talker)
	return &swarm{
		plan: p, clock: clock, epoll: epoll, wake: wake,
		servers: servers, later: later, dialect: d, asker: a, talker: t,
		secure: isSecure(subject), shaken: make(chan shaken, maxConnecting),
		outcome: newOutcome(), buf: make([]byte, readBytes), events: make([]unix.EpollEvent, 512),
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

// serverOf returns the address for connection i: its initial server, or one from Later once it has
// lost that server.
func (s *swarm) serverOf(i int) netip.AddrPort {
	if moved := s.subscribers[i].moved; moved > 0 {
		return s.later[(s.number(i)+moved)%len(s.later)]
	}
	return s.servers[s.number(i)%len(s.servers)]
}

// newEpoll makes an epoll set with an eventfd in it.
func newEpoll() (epoll int, wake *os.File, err error) {
	if epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return -1, nil, fmt.Errorf("epoll_create: %w", err)
	}
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err == nil {
		err = unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: wakeUp})
	}
	if err != nil {
		unix.Close(epoll)
		return -1, nil, fmt.Errorf("eventfd: %w", err)
	}
	return epoll, os.NewFile(uintptr(fd), "eventfd"), nil
}

// awake interrupts the current or next call of pump. Any goroutine may call it.
func (s *swarm) awake() { s.wake.Write([]byte{1, 0, 0, 0, 0, 0, 0, 0}) }

// close closes all connections.
func (s *swarm) close() {
	for i := range s.subscribers {
		s.hangUp(&s.subscribers[i])
	}
	s.wake.Close()
	unix.Close(s.epoll)
}

// hangUp closes a connection with a TCP reset. A normal close would leave thousands of ports in
// TIME_WAIT for a minute.
func (s *swarm) hangUp(c *subscriber) {
	if c.fd < 0 {
		return
	}
	unix.SetsockoptLinger(c.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	unix.Close(c.fd)
	if c.subscribed == 0 {
		s.opening--
	}
	c.fd, c.subscribed, c.part, c.hello, c.secure = -1, 0, nil, nil, nil
}

// grow schedules new connections until there are n, at most rate per second. A rate of 0 means no
// limit.
func (s *swarm) grow(n int, rate float64) {
	began, have := s.now(), len(s.subscribers)
	for i := have; i < n; i++ {
		s.subscribers = append(s.subscribers, subscriber{fd: -1})
		away := absence{i: i}
		if rate > 0 {
			away.due = began + time.Duration(float64(i-have)/rate*float64(time.Second))
		}
		s.absent = append(s.absent, away)
	}
}

// fill opens connections that are due.
func (s *swarm) fill() error {
	for len(s.absent) > 0 && s.opening < maxConnecting {
		now := s.now()
		next := s.absent[0]
		if next.due > now {
			return nil
		}
		if next.due == 0 {
			next.due = now
		}
		s.absent = s.absent[1:]
		if err := s.open(next.i, next.due); err != nil {
			return fmt.Errorf("connection %d to %s: %w", s.number(next.i)+1, s.serverOf(next.i), err)
		}
	}
	return nil
}

// complete reports whether every scheduled connection is subscribed or was closed by the server.
func (s *swarm) complete() bool { return s.opening == 0 && len(s.absent) == 0 }

// open opens connection i. A client that has been subscribed before resumes.
func (s *swarm) open(i int, due time.Duration) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("socket: %w (more --processes have more descriptors than ulimit -n gives one)", err)
	}
	c := &s.subscribers[i]
	c.fd, c.due = fd, due
	if s.talker != nil {
		c.hello = s.talker.open()
	} else {
		c.hello = s.helloOf(i)
	}
	s.opening++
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

// helloOf returns the subscribe request of connection i, or its resume request if it has been
// subscribed before.
func (s *swarm) helloOf(i int) []byte {
	c, key := &s.subscribers[i], s.keyOf(s.number(i))
	if r, ok := s.dialect.(resumer); ok && c.returns {
		return r.resume(key, c.mid)
	}
	return s.dialect.hello(key)
}

// bind binds connection i to one of the source addresses 127.0.0.1, 127.0.0.2, …, so that ports do
// not run out. The port is chosen later, by connect.
func (s *swarm) bind(fd, i int, server netip.AddrPort) error {
	if !server.Addr().IsLoopback() {
		return nil
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1); err != nil {
		return fmt.Errorf("bind: %w", err)
	}
	source := &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, byte(1 + s.number(i)/perSource)}}
	if err := unix.Bind(fd, source); err != nil {
		return fmt.Errorf("bind to %v: %w", source.Addr, err)
	}
	return nil
}
