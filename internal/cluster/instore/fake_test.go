package instore_test

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/instore"
	"gopush/internal/store"
)

// fakeStore keeps leases in memory, so that tests can run on the fake clock of package synctest.
type fakeStore struct {
	mu      sync.Mutex
	list    store.LeaseList
	expires map[string]time.Time
}

// loseData empties the store.
func (s *fakeStore) loseData() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = store.LeaseList{}
}

func (s *fakeStore) secret() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list.Secret
}

// fakeNode is a process with a registry. It also implements the process's connection to the store.
type fakeNode struct {
	*instore.Registry
	store *fakeStore

	// The mutex of the store guards the following fields.
	isCutOff          bool
	losesRenewals     bool          // the store acknowledges a renewal, but does not keep the lease
	readDelay         time.Duration // how long a read of the lease list takes
	secret, oldSecret string
	nodes             []cluster.Node
}

// start runs a registry until the test ends, and waits until it has read the store.
func (s *fakeStore) start(t *testing.T, cfg instore.Config) *fakeNode {
	t.Helper()
	n := &fakeNode{store: s, secret: cfg.Secret}
	cfg.Store, cfg.Timeout, cfg.Log = n, timeout, slog.New(slog.DiscardHandler)
	cfg.OnSecrets = func(secret, old []byte) { n.locked(func() { n.secret, n.oldSecret = string(secret), string(old) }) }
	var err error
	if n.Registry, err = instore.New(cfg); err != nil {
		t.Fatal(err)
	}
	go n.Run(t.Context(), func(nodes []cluster.Node) { n.locked(func() { n.nodes = nodes }) })
	synctest.Wait()
	return n
}

// join is like start, and also registers the node.
func (s *fakeStore) join(t *testing.T, cfg instore.Config) *fakeNode {
	t.Helper()
	n := s.start(t, cfg)
	if err := n.Join(t.Context()); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return n
}

func nodeAt(name, addr string) instore.Config {
	return instore.Config{Node: cluster.Node{Name: name, Weight: 1, Admin: []string{addr}}}
}

// advance lets the fake time pass.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (n *fakeNode) locked(f func()) {
	n.store.mu.Lock()
	defer n.store.mu.Unlock()
	f()
}

func (n *fakeNode) cutOff(isCutOff bool) { n.locked(func() { n.isCutOff = isCutOff }) }

// request calls f with the unexpired leases, unless the node is cut off.
func (n *fakeNode) request(f func(r *store.LeaseList)) (err error) {
	n.locked(func() {
		if n.isCutOff {
			err = store.ErrUnavailable
			return
		}
		r := &n.store.list
		r.Leases = slices.DeleteFunc(r.Leases, func(l store.Lease) bool { return time.Now().After(n.store.expires[l.ID]) })
		f(r)
	})
	return err
}

func (n *fakeNode) RenewLease(_ context.Context, l store.Lease, ttl time.Duration) error {
	return n.request(func(r *store.LeaseList) {
		if n.losesRenewals {
			return
		}
		if !slices.Contains(r.Leases, l) {
			r.Leases = append(r.Leases, l)
		}
		n.store.expires[l.ID] = time.Now().Add(ttl)
	})
}

func (n *fakeNode) EndLease(_ context.Context, id string) error {
	return n.request(func(*store.LeaseList) { delete(n.store.expires, id) })
}

func (n *fakeNode) ListLeases(context.Context) (list store.LeaseList, err error) {
	var delay time.Duration
	n.locked(func() { delay = n.readDelay })
	time.Sleep(delay)
	err = n.request(func(r *store.LeaseList) { list = store.LeaseList{Leases: slices.Clone(r.Leases), Secret: r.Secret} })
	return list, err
}

func (n *fakeNode) OfferSecret(_ context.Context, secret string) error {
	return n.request(func(r *store.LeaseList) {
		if r.Secret == "" || secret < r.Secret {
			r.Secret = secret
		}
	})
}

func (n *fakeNode) LocalIP() netip.Addr { return netip.Addr{} }

// withFakeStore runs test on a fake clock.
func withFakeStore(t *testing.T, test func(t *testing.T, s *fakeStore)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, &fakeStore{expires: map[string]time.Time{}}) })
}
