package link

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/sleep"
)

// Version is the version of the link protocol. Nodes with different versions refuse each other.
const Version = 1

// Command is the name of the first command on a link. Listeners use it to distinguish links from
// other connections.
const Command = "GOPUSH.LINK"

// Config configures the links of a node.
type Config struct {
	Keys    Keys    // handles the requests of other nodes
	Handler Handler // receives the events of dialled links
	// Secret is the setting cluster.secret. Without it, every link is refused. See SetSecrets.
	Secret    []byte
	OldSecret []byte // cluster.old_secret, which is also accepted; may be nil
	// Self describes this node to other nodes. Name and Instance must never change. Call Announce
	// after other changes.
	Self func() Hello

	// IsListed reports whether the node with the given name is allowed to open a link to this node.
	// The cluster uses it to refuse nodes that are not in its static list. If it is nil, all
	// nodes are allowed.
	IsListed func(name string) bool

	// OnAnnounce, if not nil, is called when a node that has dialled this one sends a changed
	// Hello, as it does after joining the cluster. It must not block.
	OnAnnounce func()

	// TLS, if not nil, is used for dialling. An empty ServerName defaults to the host of the
	// address.
	TLS *tls.Config
	// Roots returns the trusted CAs for peers' certificates, and is called for each connection. If
	// it is nil, TLS.RootCAs is used.
	Roots func() *x509.CertPool
	// Dial connects to a peer's address. The default uses plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// MaxMessageBytes is the maximum payload size, 1 MiB by default. The link is closed if a
	// message from a peer exceeds the maximum by more than 64 KiB.
	MaxMessageBytes int
	// StoreTimeout is the timeout of the store, 2 s by default. A forwarded push fails if the peer
	// does not answer within twice this time.
	StoreTimeout time.Duration
	// MaxQueueBytes limits the queue of one link in each direction. The default is 64 MiB.
	MaxQueueBytes int
	// Beat is the heartbeat interval, 1 s by default. A link is down after three intervals without
	// input.
	Beat time.Duration
	Log  *slog.Logger // nil disables logging
}

// Peer is a node to be linked with.
type Peer struct {
	Name  string
	Addrs []string // HOST:PORT of its admin listeners, tried in turn
}

// NodeStats holds a node's statistics. Other nodes request them to show them to operators.
type NodeStats struct {
	Connections   int64 `json:"connections"`   // client connections
	Subscriptions int64 `json:"subscriptions"` // subscriptions of those connections
	Keys          int64 `json:"keys"`          // keys with subscribers
	// keys that other nodes own and whose messages this node receives from them
	Relays int64 `json:"relays"`
}

// Links manages all links of a node, both dialled and accepted.
type Links struct {
	Stats Stats

	cfg        Config // set by New, never changed
	sink       *sink  // set by New, never changed
	chunks     chunkPool
	everLinked atomic.Bool   // at least one link has been up since the start
	changed    chan struct{} // wakes Run to serve new peers and connections; capacity 1
	refusals   refusalLog
	unlisted   unlistedNodes
	keptOut    keptOutNodes
	secrets    secrets

	mu    sync.Mutex
	peers map[string]*Link
	// links to removed peers whose goroutine (Link.run) has not ended yet
	leaving    map[string]*Link
	accepted   map[*acceptedConn]struct{} // accepted links with a completed handshake
	pending    []pendingConn              // accepted connections that Run has not started yet
	handshakes fair.EvictionSet[net.Conn] // accepted connections with a handshake in progress
	stopping   bool                       // Run is stopping and takes no more connections
}

// pendingConn is a connection that was given to Accept.
type pendingConn struct {
	conn   net.Conn
	unread []byte
	entry  *fair.Entry[net.Conn] // the connection's entry in Links.handshakes
}

// New creates the links of a node and attaches them to cfg.Keys. They do nothing until Run is
// called.
func New(cfg Config) *Links {
	cfg.setDefaults()
	ls := &Links{
		cfg:      cfg,
		changed:  make(chan struct{}, 1),
		peers:    map[string]*Link{},
		leaving:  map[string]*Link{},
		accepted: map[*acceptedConn]struct{}{},
	}
	ls.secrets.set(cfg.Secret, cfg.OldSecret)
	ls.refusals.logged = map[refusedPeer]time.Time{}
	ls.unlisted.nodes = map[string]unlistedNode{}
	ls.keptOut.nodes = map[string]KeptOutNode{}
	ls.sink = newSink(ls)
	ls.sink.id = cfg.Keys.Attach(ls.sink)
	return ls
}

func (cfg *Config) setDefaults() {
	cfg.MaxMessageBytes = cmp.Or(cfg.MaxMessageBytes, 1<<20)
	cfg.MaxQueueBytes = cmp.Or(cfg.MaxQueueBytes, 64<<20)
	cfg.StoreTimeout = cmp.Or(cfg.StoreTimeout, 2*time.Second)
	cfg.Beat = cmp.Or(cfg.Beat, time.Second)
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
}

// Run maintains the links until ctx ends. It then writes queued data for at most one second, closes
// all links, ends the subscriptions that it made for other nodes, and waits for its goroutines.
func (ls *Links) Run(ctx context.Context) error {
	var conns, workers sync.WaitGroup
	workers.Go(func() { ls.sink.runWorkers(ctx) })
	for ctx.Err() == nil {
		ls.startPending(ctx, &conns)
		select {
		case <-ls.changed:
		case <-ctx.Done():
		}
	}
	ls.mu.Lock()
	ls.stopping = true
	pending := ls.pending
	ls.pending = nil
	ls.mu.Unlock()
	for _, h := range pending {
		h.conn.Close()
	}

	// The workers stop last, because a connection that ends gives them its subscriptions to undo.
	conns.Wait()
	ls.sink.jobs.close()
	workers.Wait()
	return nil
}

// startPending starts goroutines for new peers and newly accepted connections.
func (ls *Links) startPending(ctx context.Context, wg *sync.WaitGroup) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.peers {
		if !l.running {
			l.running = true
			wg.Go(func() { l.run(ctx) })
		}
	}
	for _, h := range ls.pending {
		wg.Go(func() { ls.serveAccepted(ctx, h) })
	}
	ls.pending = nil
}

// SetPeers sets the nodes to which links are maintained. A peer is dialled again if its Addrs no
// longer contain the address of its current connection. A peer may have the same name as this node:
// if two processes are started with one node name, one serves, and the other waits as a standby and
// has the first as a peer. SetPeers does not retain the slices.
func (ls *Links) SetPeers(peers []Peer) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	removed := maps.Clone(ls.peers)
	for _, p := range peers {
		delete(removed, p.Name)
		// A removed peer that returns while its goroutine still runs gets its old Link back.
		l := cmp.Or(ls.peers[p.Name], ls.leaving[p.Name])
		if l == nil {
			l = newLink(ls, p.Name)
		}
		delete(ls.leaving, p.Name)
		ls.peers[p.Name] = l
		l.setAddrs(slices.Clone(p.Addrs))
	}
	for name, l := range removed {
		delete(ls.peers, name)
		if l.running {
			ls.leaving[name] = l
		}
		l.remove()
	}
	sleep.Signal(ls.changed)
}

// stopFormerPeer marks the link to a former peer as stopped, and reports whether it did. It returns
// false if the node has become a peer again.
func (ls *Links) stopFormerPeer(l *Link) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.leaving[l.name] != l {
		return false
	}
	delete(ls.leaving, l.name)
	ls.secrets.forget(l.name)
	l.running = false
	return true
}

// To returns the link to the named peer, or nil if there is no such peer. The result stays the same
// as long as the node is a peer, whether the link is up or down.
func (ls *Links) To(name string) *Link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.peers[name]
}

// All returns the links to all peers, sorted by name.
func (ls *Links) All() []*Link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return slices.SortedFunc(maps.Values(ls.peers), func(a, b *Link) int { return cmp.Compare(a.name, b.name) })
}

// Accept serves conn in the background. The argument "unread" holds the bytes already read from
// conn, which are the start of a GOPUSH.LINK command. Links takes ownership of the connection and
// the bytes. If too many handshakes are in progress, Accept closes the oldest connection of the
// remote address that has the most handshakes in progress.
func (ls *Links) Accept(conn net.Conn, unread []byte) {
	ls.mu.Lock()
	accepted := !ls.stopping
	if accepted {
		if ls.handshakes.Len() == maxHandshakes {
			stalled, _ := ls.handshakes.Evict()
			go stalled.Close() // closing a TLS connection may block
		}
		ls.pending = append(ls.pending, pendingConn{conn, unread, ls.handshakes.Add(fair.AddressOfConn(conn), conn)})
	}
	ls.mu.Unlock()
	if !accepted {
		ls.Stats.Refused[BadHandshake].Add(1)
		conn.Close()
		return
	}
	sleep.Signal(ls.changed)
}

// Announce sends the current result of Config.Self to all linked nodes. See Handler.HelloChanged.
func (ls *Links) Announce() {
	text := string(ls.encodeHello())
	ls.eachAccepted(func(a *acceptedConn) { a.queue.send(pushFrame, "hello", text) })
	for _, l := range ls.All() {
		l.send("HELLO", text)
	}
}

// Leave notifies all nodes with a link to this node that it is leaving. See Handler.Left.
func (ls *Links) Leave() {
	ls.eachAccepted(func(a *acceptedConn) { a.queue.send(pushFrame, "left") })
}

func (ls *Links) eachAccepted(f func(*acceptedConn)) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for a := range ls.accepted {
		f(a)
	}
}

// Drop stops sending the messages of key to other nodes, because this node no longer owns the key.
// The nodes that received the messages are notified through Handler.Dropped. Drop does not block.
func (ls *Links) Drop(key string) { ls.sink.drop(key) }
