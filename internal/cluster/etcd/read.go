package etcd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// entry is an etcd key under Registry.root.
type entry struct {
	key     string
	value   []byte
	created int64 // revision at which the etcd key was created
	lease   int64 // 0 if the etcd key has no lease, and so belongs to no process
}

// read returns the etcd keys of all nodes, in the order of their creation. It also updates
// s.revision, from which the next watch starts.
func (s *session) read(ctx context.Context) ([]entry, error) {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	got, err := s.r.client.Get(ctx, s.r.root, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	// A revision below that of the previous read means that etcd has lost its data. The watch must
	// be restarted, because it would wait for a revision that etcd will not reach for a long time.
	if got.Header.Revision < s.revision {
		s.stopWatch()
		s.reporter.MarkDataLost(time.Now())
	}
	s.revision = got.Header.Revision
	keys := make([]entry, 0, len(got.Kvs))
	for _, kv := range got.Kvs {
		keys = append(keys, entry{string(kv.Key), kv.Value, kv.CreateRevision, kv.Lease})
	}
	slices.SortFunc(keys, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.key, b.key))
	})
	return keys, nil
}

// nodes returns the serving nodes: for each name, the process that registered first. The keys must
// be in the order of their creation.
func (s *session) nodes(keys []entry) (nodes []cluster.Node) {
	for _, e := range keys {
		name, _, found := strings.Cut(strings.TrimPrefix(e.key, s.r.root), "/")
		isRegistration := found && e.lease != 0 && registry.CheckName(name) == nil
		isStandby := slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name })
		if !isRegistration || isStandby {
			continue
		}
		process, err := registry.Decode(name, e.value)
		if err != nil {
			s.r.cfg.Log.Debug("key in etcd is passed over", "key", e.key, "error", err)
			continue
		}
		n := process.Node
		n.Self = e.key == s.r.key
		nodes = append(nodes, n)
	}
	return nodes
}
