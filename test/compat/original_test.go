package compat

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/rpc"
	"path"
	"slices"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/testkit"
)

// The original_*_test.go files imitate the processes of gopush-cluster, whose Go packages from 2014
// can no longer be built. The imitations register in ZooKeeper and call each other over net/rpc
// like the originals, including their bugs.
//
//	backend ─> originalWeb ─ CometRPC ─> OriginalComet ─ MessageRPC ─> OriginalMessages
//	client ──> originalWeb ─ MessageRPC, to a process chosen by weight ─────┘
//
// gopush can take the place of OriginalComet and of OriginalMessages.

// These are the net/rpc arguments and replies. A net/rpc server requires exported types.
type (
	// PushArgs is a request to push a message to a key.
	PushArgs testkit.CometPushPrivateArgs
	// PushManyArgs is a request to push a message to several keys.
	PushManyArgs testkit.CometPushPrivatesArgs
	// PushManyReply lists the keys that failed.
	PushManyReply testkit.CometPushPrivatesResp
	// MigrateArgs lists the nodes and their weights.
	MigrateArgs struct{ Nodes map[string]int }
	// SaveArgs is a request to store a message.
	SaveArgs struct {
		Key    string
		Msg    json.RawMessage
		MsgId  int64 //nolint:revive,staticcheck // the name in gopush-cluster
		Expire uint
	}
	// SaveManyArgs is a request to store a message for several keys.
	SaveManyArgs struct {
		Keys   []string
		Msg    json.RawMessage
		MsgId  int64 //nolint:revive,staticcheck // the name in gopush-cluster
		Expire uint
	}
	// SaveManyReply lists the keys that failed.
	SaveManyReply struct{ FKeys []string }
	// GetArgs is a request for the messages after an ID.
	GetArgs testkit.MessageGetPrivateArgs
	// GetReply holds the requested messages.
	GetReply testkit.MessageGetResp
)

// originals holds the state that the imitated processes of one test share.
type originals struct {
	t      *testing.T
	addr   string // the address of ZooKeeper
	prefix string // the prefix of all ZooKeeper paths
	ended  chan struct{}
}

// retryDelay is how long a process waits before it retries if it finds nothing in ZooKeeper.
const retryDelay = 3 * time.Second

func newOriginals(t *testing.T, zooKeeper, prefix string) *originals {
	o := &originals{t: t, addr: zooKeeper, prefix: prefix, ended: make(chan struct{})}
	t.Cleanup(func() { close(o.ended) })
	return o
}

// connect returns a session with ZooKeeper, which ends with the test.
func (o *originals) connect() *zk.Conn {
	o.t.Helper()
	conn, _, err := zk.Connect([]string{o.addr}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(conn.Close)
	return conn
}

// register creates dir and its parents, and then an ephemeral child that holds v as JSON.
func (o *originals) register(conn *zk.Conn, dir string, v any) {
	o.t.Helper()
	at := ""
	for name := range strings.SplitSeq(dir[1:], "/") {
		at += "/" + name
		if _, err := conn.Create(at, nil, 0, zk.WorldACL(zk.PermAll)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
			o.t.Fatalf("create %s: %v", at, err)
		}
	}
	data, err := json.Marshal(v)
	if err != nil {
		o.t.Fatal(err)
	}
	if _, err := conn.Create(dir+"/", data, zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil {
		o.t.Fatal(err)
	}
}

// sleep waits for d. It returns false early if the test ends.
func (o *originals) sleep(d time.Duration) bool {
	select {
	case <-o.ended:
		return false
	case <-time.After(d):
		return true
	}
}

// rpcConn is a net/rpc connection to another process. It is pinged every second and redialed if the
// process does not respond.
type rpcConn struct {
	addr   string
	weight int

	mu     sync.Mutex
	client *rpc.Client // guarded by mu
	closed bool
}

func (o *originals) dial(service, addr string, weight int) (*rpcConn, error) {
	client, err := rpc.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	r := &rpcConn{addr: addr, weight: weight, client: client}
	go func() {
		for o.sleep(time.Second) && !r.isClosed() {
			if r.call(service+".Ping", 0, new(int)) == nil {
				continue
			}
			if client, err := rpc.Dial("tcp", addr); err == nil {
				r.swap(client)
			} else if !o.sleep(retryDelay) {
				return
			}
		}
		r.close()
	}()
	return r, nil
}

func (r *rpcConn) call(method string, args, reply any) error {
	r.mu.Lock()
	client := r.client
	r.mu.Unlock()
	return client.Call(method, args, reply)
}

func (r *rpcConn) swap(client *rpc.Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.client.Close()
	r.client = client
}

func (r *rpcConn) isClosed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed
}

func (r *rpcConn) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.client.Close()
	r.closed = true
}

// messageProcesses is the set of message processes that a web or comet process knows.
type messageProcesses struct {
	mu    sync.Mutex
	known map[string]*rpcConn // the connections to the processes, by address
}

// watch keeps p in sync with ZooKeeper until the test ends.
func (p *messageProcesses) watch(o *originals, conn *zk.Conn) {
	root := o.prefix + "/gopush-cluster-message"
	for {
		children, _, changed, err := conn.ChildrenW(root)
		if err != nil || len(children) == 0 {
			p.retain(map[string]bool{})
			if !o.sleep(retryDelay) {
				return
			}
			continue
		}
		present := map[string]bool{}
		for _, child := range children {
			var registration struct {
				RPC    []string `json:"rpc"`
				Weight int      `json:"weight"`
			}
			data, _, err := conn.Get(path.Join(root, child))
			if err != nil || json.Unmarshal(data, &registration) != nil {
				continue
			}
			for _, addr := range registration.RPC {
				present[addr] = true
				p.add(o, addr, registration.Weight)
			}
		}
		p.retain(present)
		select {
		case <-changed:
		case <-o.ended:
			return
		}
	}
}

func (p *messageProcesses) add(o *originals, addr string, weight int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known[addr] != nil {
		return
	}
	// After a failure, the next change in ZooKeeper triggers a retry.
	if r, err := o.dial("MessageRPC", addr, weight); err == nil {
		p.known[addr] = r
	}
}

// retain removes all processes except those with the given addresses. The connections to the
// removed processes stay open.
func (p *messageProcesses) retain(present map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr := range p.known {
		if !present[addr] {
			delete(p.known, addr)
		}
	}
}

// pick returns a random process, chosen by weight, or nil if there is none. Like the original, it
// draws a new random number in each step of its search.
func (p *messageProcesses) pick() *rpcConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	all, total := []*rpcConn{}, 0.0
	for _, r := range p.known {
		all = append(all, r)
		total += float64(r.weight)
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b *rpcConn) int { return a.weight - b.weight })
	shares, sum := make([]float64, len(all)), 0.0
	for i, r := range all {
		sum += float64(r.weight) / total
		shares[i] = sum
	}
	shares[len(shares)-1] = 1
	return all[sort.Search(len(shares), func(i int) bool { return shares[i] >= rand.Float64() })]
}

var errNoMessageProcess = errors.New("message RPC not init")

func (p *messageProcesses) call(method string, args, reply any) error {
	r := p.pick()
	if r == nil {
		return errNoMessageProcess
	}
	return r.call(method, args, reply)
}
