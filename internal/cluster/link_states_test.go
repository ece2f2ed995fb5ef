package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

var errLost = errors.New("lost")

// surroundings is a node without keys or goroutines, with real links in chosen states. Tests use it
// to ask for single decisions.
type surroundings struct {
	*Cluster
	hosts sync.Map // the *link.Links at each address

	registry  stubRegistry
	processes stubProcesses
}

type stubRegistry struct {
	Registry
	err error
}

func (r *stubRegistry) Healthy() error             { return r.err }
func (r *stubRegistry) Join(context.Context) error { return errLost }

func (r *stubRegistry) Leave(ctx context.Context) error {
	if r.err != nil {
		<-ctx.Done()
	}
	return r.err
}

type stubProcesses struct {
	Processes
	err     error
	writers []Process
}

func (p *stubProcesses) Err() error                      { return p.err }
func (p *stubProcesses) IsHeldSince(time.Time) bool      { return p.err == nil }
func (p *stubProcesses) Active() []Process               { return p.writers }
func (p *stubProcesses) ActiveSince(time.Time) []Process { return p.writers }

// idlePeer ignores the events of its links, and says that every node is reachable and was dropped.
// It answers no pushes.
type idlePeer struct {
	link.Keys
	link.Handler
}

func (idlePeer) Up(*link.Link, link.Hello)                        {}
func (idlePeer) Down(string, error)                               {}
func (idlePeer) ReadStored([]string)                              {}
func (idlePeer) Missed(string, int)                               {}
func (idlePeer) CheckReachable(context.Context, link.Hello) error { return nil }
func (idlePeer) Attach(channel.Sink) channel.SinkID               { return 0 }
func (idlePeer) IsFull() bool                                     { return false }

func (idlePeer) Inquire(context.Context, string, string) ([]string, error) { return answerYesIf(true) }

func (idlePeer) Start(channel.SinkID, []message.Push, func([]message.Result)) ([]message.Result, channel.SinkSet) {
	return nil, 0
}

type (
	idleKeys    struct{ idlePeer }
	idleHandler struct{ idlePeer }
)

func (idleKeys) Flush(channel.SinkSet) {}
func (idleHandler) Flush()             {}

// among calls test in simulated time, with one peer for each word of names. The name of a peer is
// also its instance and its address, and says what the peer does:
//
//	owner          owns keys, and is linked
//	starting       owns no keys, and is linked
//	ended, ended2  owned keys, and has crashed a second ago
//	absent         has never run
//	mute           cannot be dialled
//	dialling       owns keys, and cannot be dialled, but has dialled this node
//	wrong-owner    owns keys, and has another secret
//	wrong-starting owns no keys, and has another secret
//	wrong-excluded is kept out of the cluster, and has another secret
//	untrusted      rejects this node's certificate
//	expired        is like untrusted, because a certificate has expired
//
// The peers unlisted-owner and unlisted-starting cannot be dialled. They dial this node, which
// refuses them because they are not in its list. The peer dialling-starting is like "dialling", but
// owns no keys. A peer with any other name is like "owner".
func among(t *testing.T, names string, test func(t *testing.T, s *surroundings)) {
	synctest.Test(t, func(t *testing.T) {
		s, self := new(surroundings), link.Hello{Name: "self", Instance: "self"}
		s.Cluster = New(Config{Registry: &s.registry, Processes: &s.processes, Self: func() link.Hello { return self }})
		s.links, _ = s.start(t, self)

		var nodes []Node
		var crashes []func()
		for name := range strings.FieldsSeq(names) {
			nodes = append(nodes, Node{Name: name, Weight: 1, Admin: []string{name}})
			if name == "absent" || name == "mute" {
				continue
			}
			isExcluded := name == "wrong-excluded"
			joined := !isExcluded && !strings.HasSuffix(name, "starting")
			links, kill := s.start(t, link.Hello{Name: name, Instance: name, Joined: joined, Excluded: isExcluded})
			if onlyDials(name) {
				links.SetPeers([]link.Peer{{Name: "self", Addrs: []string{"self"}}})
			}
			if strings.HasPrefix(name, "ended") {
				crashes = append(crashes, kill)
			}
		}
		s.registered.Store(&nodes)
		s.dialPeers()
		s.view.Store(newView(nodes, nodes, nil, s.links))

		time.Sleep(time.Second)
		for _, kill := range crashes {
			kill()
		}
		time.Sleep(time.Second)
		test(t, s)
	})
}

func (s *surroundings) start(t *testing.T, h link.Hello) (links *link.Links, kill func()) {
	secret := "right"
	if strings.HasPrefix(h.Name, "wrong") {
		secret = "wrong"
	}
	links = link.New(link.Config{
		Keys: idleKeys{}, Handler: idleHandler{}, Secret: []byte(secret), Dial: s.dial,
		Self:     func() link.Hello { return h },
		IsListed: func(name string) bool { return !isUnlisted(name) },
	})
	s.hosts.Store(h.Name, links)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { links.Run(ctx) })
	kill = func() {
		s.hosts.Delete(h.Name)
		cancel()
		running.Wait()
	}
	t.Cleanup(kill)
	return links, kill
}

func (s *surroundings) dial(_ context.Context, addr string) (net.Conn, error) {
	if addr == "mute" || onlyDials(addr) {
		return nil, errLost
	}
	switch addr {
	case "untrusted":
		return alertingConn{alert: errLost}, nil
	case "expired":
		return alertingConn{alert: x509.CertificateInvalidError{Reason: x509.Expired}}, nil
	}
	links, ok := s.hosts.Load(addr)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	links.(*link.Links).Accept(server, nil)
	return client, nil
}

// alertingConn fails like a TLS connection whose peer has sent an alert.
type alertingConn struct {
	net.Conn
	alert error
}

func (alertingConn) SetDeadline(time.Time) error { return nil }
func (alertingConn) Close() error                { return nil }

func (c alertingConn) Write([]byte) (int, error) {
	return 0, &net.OpError{Op: "remote error", Err: c.alert}
}

// captureLog returns what the node logs from now on.
func (s *surroundings) captureLog() *strings.Builder {
	log := new(strings.Builder)
	s.log = slog.New(slog.NewTextHandler(log, nil))
	return log
}

// openHub returns a hub with a store in memory, which does not run.
func openHub(t *testing.T) *channel.Hub {
	t.Helper()
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), StoreTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return hub
}

// viewOf returns a view with the given nodes and no links.
func viewOf(nodes ...Node) *view { return newView(nodes, nodes, nil, new(link.Links)) }

func isUnlisted(name string) bool { return strings.HasPrefix(name, "unlisted") }

func onlyDials(name string) bool { return strings.HasPrefix(name, "dialling") || isUnlisted(name) }
