package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"time"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/server"
)

// NewOverlap returns a topology of two nodes without a cluster that share a store, as in a deploy
// that never ends. The first node is the old instance. The store is "Redis" or "PostgreSQL".
func NewOverlap(binary, dir, store string) (*Topology, error) {
	hosts, err := freeHosts(3)
	if err != nil {
		return nil, err
	}
	t := &Topology{Name: "two overlapping single nodes, " + store, isOverlap: true}
	var flags []string
	if store == "Redis" {
		t.Store, t.storeAddrs = []*server.Process{NewRedis("store", hosts[2], dir)}, []string{hosts[2] + ":6379"}
		flags = []string{"--store", "redis", "--redis.address", t.storeAddrs[0]}
	} else {
		pg, err := server.NewPostgres("store", hosts[2]+":15432")
		if err != nil {
			return nil, err
		}
		pg.Log = filepath.Join(dir, "store.log")
		t.Store, t.storeAddrs, t.Close = []*server.Process{pg.Process}, []string{pg.Addr}, pg.Remove
		flags = []string{"--store", "postgres", "--postgres.url", localpg.URL(pg.Addr)}
	}
	for i, host := range hosts[:2] {
		n := newNode(binary, nodeName(i), host, dir, append([]string{"--node", nodeName(i)}, flags...)...)
		n.Ready = n.checkServing
		t.Nodes = append(t.Nodes, n)
	}
	return t, nil
}

// checkServing is like checkReady, but accepts warnings, such as the one about the other instance.
func (n *Node) checkServing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := server.Get(ctx, http.DefaultClient, "http://"+n.Ops+"/readyz"); err != nil {
		return err
	}
	if _, err := server.Get(ctx, http.DefaultClient, "http://"+n.Admin+"/v1/keys/ready"); err != nil {
		return fmt.Errorf("read the store: %w", err)
	}
	return nil
}

// Overtake cuts the old instance of NewOverlap from the store, stores a message through the new
// one, and pushes an unstored message through the old one. It needs AddStoreProxies.
//
// The scenario is played before the load. The first fault under load leaves an append with an
// unknown outcome, after which the old instance would be careful even if it took itself to be
// alone.
func Overtake() Scenario {
	return Scenario{Name: "overtake", isFirst: true, steps: func(s *scenarioRun) {
		old, newer := s.r.cfg.Topology.Nodes[0], s.r.cfg.Topology.Nodes[1]
		s.connect()
		s.pusher.node = newer
		s.deliver()
		// The old instance takes keys from the new one, and so gets the higher IDs.
		for _, s.pusher.node = range []*Node{newer, old} {
			for _, key := range s.r.loadKeys() {
				s.pusher.pushWithRetries(s.ctx, s.pusher.newPush(key, 86400))
			}
		}
		cut := CutFromStore()
		cut.New = func(_ *Topology, rng *rand.Rand) Fault {
			return CutFromStore().New(&Topology{Nodes: []*Node{old}}, rng)
		}
		s.withFault(cut, func() {
			s.pusher.node = newer
			s.push(1, 0)
			s.pusher.node = old
			s.pusher.attempt(s.ctx, s.pusher.newPush(s.key, 0))
		})
		s.pusher.node = nil
		s.deliver()
	}}
}
