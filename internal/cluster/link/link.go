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

	"gopush/internal/fair"
)

// Version is of the protocol. Nodes of different versions refuse each other.
const Version = 1

// Command is the first argument of the first command on a link, by which listeners tell it from other connections.
const Command = "GOPUSH.LINK"

// Config has what the links of a node need.
type Config struct {
	Keys    Keys         // this node, as others reach it
	Handler Handler      // told of what others send
	Secret  []byte       // cluster.secret. Without it every link is refused. See SetSecrets
	Old     []byte       // cluster.old_secret, accepted too; nil: none
	Self    func() Hello // what others are told of this node. Name and Instance never change; see Announce

	// Lists reports whether the node with the given name is allowed to open a link to this node.
	// The cluster uses it to refuse nodes that are not in its static list. If Lists is nil, all
	// nodes are allowed.
	Lists func(name string) bool

	TLS             *tls.Config                                              // nil: dial without. ServerName is the address's host where it is empty
	Roots           func() *x509.CertPool                                    // who may have signed peers' certificates, asked for each connection; nil: TLS says so
	Dial            func(ctx context.Context, addr string) (net.Conn, error) // nil: TCP
	MaxMessageBytes int                                                      // 0: 1 MiB; a peer's message that is longer by more than 64 KiB ends its link
	StoreTimeout    time.Duration                                            // 0: 2 s. A push whose answer takes twice as long has failed
	MaxQueueBytes   int                                                      // what may wait for one link in each direction; 0: 64 MiB
	Beat            time.Duration                                            // 0: 1 s. A link on which nothing came for three is down
	Log             *slog.Logger                                             // nil: none
}

// Peer is a node to be linked with.
type Peer struct {
	Name  string
	Addrs []string // HOST:PORT of its admin listeners, tried in turn
}

// Hello is what a node says of itself to those it is linked with.
type Hello struct {
	Name     string   `json:"name"`
	Instance string   `json:"instance"` // of this process: another one after each start
	Weight   int      `json:"weight"`
	Admin    []string `json:"admin,omitempty"` // HOST:PORT where it is reached, as in cluster.Node
	TCP      []string `json:"tcp,omitempty"`
	WS       []string `json:"ws,omitempty"`
	Joined   bool     `json:"joined"` // it is ready to own keys, and has not left
	KeptOut  bool     `json:"-"`      // nodes that own keys refuse it; only said to those that it refuses

	Auth   string            `json:"auth,omitempty"`   // the setting; empty: a node of the previous version, which says nothing of what follows
	Store  string            `json:"store,omitempty"`  // ID of the store that all nodes share; empty: not known yet
	Prefix string            `json:"prefix,omitempty"` // redis.prefix
	Limits map[string]string `json:"limits,omitempty"` // settings that may differ while they are changed node by node

	// Only nodes with a static registry set the next two fields. Nodes of earlier versions never
	// set them.
	ListWeight int      `json:"list_weight,omitempty"` // its weight in its own list
	Owners     []string `json:"owners,omitempty"`      // the nodes in its ring

	Features []string `json:"features,omitempty"` // what it knows beyond the first version of links; set by Links
	Visit    bool     `json:"visit,omitempty"`    // it only looks who is there: no link is wanted; set by Links
}

// NodeStats is what a node tells another one for an operator.
type NodeStats struct {
	Connections   int64 `json:"connections"`   // of clients
	Subscriptions int64 `json:"subscriptions"` // of them
	Keys          int64 `json:"keys"`          // that they subscribe to
	Relays        int64 `json:"relays"`        // of these, fed by other nodes
}

// Links are the links of a node, both ends.
type Links struct {
	Stats Stats

	cfg      Config // set by New, never changed
	sink     *sink  //
	chunks   chunks
	maxBytes atomic.Int64  // max_message_bytes, may be reloaded
	linked   atomic.Bool   // some link was up since the start
	changed  chan struct{} // has room for one: Run is to look at the peers
	refusals refusals
	unlisted unlisted
	secrets  secrets

	mu       sync.Mutex
	peers    map[string]*Link
	leaving  map[string]*Link       // that are no peers any more, and run still
	accepted map[*accepted]struct{} // those that shook hands
	coming   []handed               // for Run
	shaking  fair.Crowd[net.Conn]   // accepted connections whose handshake is not over
	ended    bool                   // Run takes no more
}

// handed is a connection that was given to Accept.
type handed struct {
	conn   net.Conn
	unread []byte
	seat   *fair.Place[net.Conn] // among those that shake hands
}

// New makes the links of a node, and attaches them to cfg.Keys. Run must be running for them to do anything.
func New(cfg Config) *Links {
	cfg.setDefaults()
	ls := &Links{cfg: cfg, changed: make(chan struct{}, 1), peers: map[string]*Link{}, leaving: map[string]*Link{}, accepted: map[*accepted]struct{}{}}
	ls.maxBytes.Store(int64(cfg.MaxMessageBytes))
	ls.secrets.set(cfg.Secret, cfg.Old)
	ls.refusals.logged = map[refusedPeer]time.Time{}
	ls.unlisted.nodes = map[string]unlistedNode{}
	ls.sink = newSink(ls)
	ls.sink.id = cfg.Keys.Attach(ls.sink)
	return ls
}

func (cfg *Config) setDefaults() {
	setDefault(&cfg.MaxMessageBytes, 1<<20)
	setDefault(&cfg.MaxQueueBytes, 64<<20)
	setDefault(&cfg.StoreTimeout, 2*time.Second)
	setDefault(&cfg.Beat, time.Second)
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
}

func setDefault[T int | time.Duration](v *T, to T) {
	if *v == 0 {
		*v = to
	}
}

// Run keeps the links until ctx ends. Then it writes what waits to be written, for a second at most, closes all of them,
// takes back what others followed, and returns when nothing of it runs any more.
func (ls *Links) Run(ctx context.Context) error {
	var wg, pool sync.WaitGroup
	pool.Go(func() { ls.sink.work(ctx) })
	for ctx.Err() == nil {
		ls.begin(ctx, &wg)
		select {
		case <-ls.changed:
		case <-ctx.Done():
		}
	}
	ls.mu.Lock()
	ls.ended = true
	coming := ls.coming
	ls.coming = nil
	ls.mu.Unlock()
	for _, h := range coming {
		h.conn.Close()
	}
	wg.Wait()
	ls.sink.jobs.close()
	pool.Wait()
	return nil
}

// begin starts what is new: links to peers, and connections that were accepted.
func (ls *Links) begin(ctx context.Context, wg *sync.WaitGroup) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.peers {
		if !l.running {
			l.running = true
			wg.Go(func() { l.run(ctx) })
		}
	}
	for _, h := range ls.coming {
		wg.Go(func() { ls.serve(ctx, h) })
	}
	ls.coming = nil
}

// look has Run look at what is new.
func (ls *Links) look() {
	select {
	case ls.changed <- struct{}{}:
	default:
	}
}

// SetPeers keeps links to these nodes from now on and to no others. A peer whose Addrs lack the address that its link was dialled at is
// dialled again. A peer may have this node's name: that of the process that
// serves under it while this one stands by. The slices are not kept.
func (ls *Links) SetPeers(peers []Peer) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	gone := maps.Clone(ls.peers)
	for _, p := range peers {
		delete(gone, p.Name)
		l := cmp.Or(ls.peers[p.Name], ls.leaving[p.Name])
		if l == nil {
			l = newLink(ls, p.Name)
		}
		delete(ls.leaving, p.Name)
		ls.peers[p.Name] = l
		l.setAddrs(slices.Clone(p.Addrs))
	}
	for name, l := range gone {
		delete(ls.peers, name)
		if l.running {
			ls.leaving[name] = l
		}
		l.remove()
	}
	ls.look()
}

// leave ends the running of a link that is none to a peer any more, and tells whether that is so still.
func (ls *Links) leave(l *Link) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.leaving[l.name] != l {
		return false
	}
	delete(ls.leaving, l.name)
	l.running = false
	return true
}

// To returns the link to a peer, the same one as long as it is a peer, up or down; nil if there is no such peer.
func (ls *Links) To(name string) *Link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.peers[name]
}

// All returns the links to all peers, by name.
func (ls *Links) All() []*Link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return slices.SortedFunc(maps.Values(ls.peers), func(a, b *Link) int { return cmp.Compare(a.name, b.name) })
}

// Accept serves a connection that begins with unread, the first bytes of a command GOPUSH.LINK or more. It returns at once; the
// connection and the bytes are Links' from now on. Where too many shake hands, the address that has most of them gives up its oldest.
func (ls *Links) Accept(conn net.Conn, unread []byte) {
	ls.mu.Lock()
	taken := !ls.ended
	if taken {
		if ls.shaking.Len() == maxHandshakes {
			stalled, _ := ls.shaking.GiveUp()
			go stalled.Close() // TLS may wait to say goodbye
		}
		ls.coming = append(ls.coming, handed{conn, unread, ls.shaking.Add(fair.AddressOfConn(conn), conn)})
	}
	ls.mu.Unlock()
	if !taken {
		ls.Stats.Refused[BadHandshake].Add(1)
		conn.Close()
		return
	}
	ls.look()
}

// SetMaxMessageBytes changes Config.MaxMessageBytes while links are up. It is called before such messages are let in.
func (ls *Links) SetMaxMessageBytes(n int) {
	ls.maxBytes.Store(int64(n))
	ls.Announce()
}

// Announce tells all nodes that this one is linked with that what Self returns has changed (Handler.Greeted).
func (ls *Links) Announce() {
	text := string(ls.self())
	ls.eachAccepted(func(a *accepted) { a.queue.send(push, "hello", text) })
	for _, l := range ls.All() {
		l.tell("HELLO", text)
	}
}

// Leave tells all who are linked to this node that it leaves (Handler.Left).
func (ls *Links) Leave() {
	ls.eachAccepted(func(a *accepted) { a.queue.send(push, "left") })
}

func (ls *Links) eachAccepted(f func(*accepted)) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for a := range ls.accepted {
		f(a)
	}
}

// Drop tells every link that follows key that it has to ask again (Handler.Dropped), and takes the follows back: this node owns key no more.
// It does not wait for anything.
func (ls *Links) Drop(key string) { ls.sink.drop(key) }
