// Package deletions tells the subscribers of a key, on all nodes, that messages were deleted.
//
//	Report ─┬─> local queue ───────────────────────> Notify ──> subscribers on this node
//	        └─> remote queue ──> other nodes: local queue ──> Notify ──> subscribers there
//
// The node that has deleted the messages sends the notices, so the key's owner plays no part.
// Notices are not stored. A client loads its messages again whenever it subscribes, and when
// package notices finds that a notice may have been lost.
package deletions

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/feature/notices"
	"gopush/internal/message"
	"gopush/internal/peers"
)

const (
	topic = "deletions"
	// maxRequestBytes is the size above which no more deletions are added to a request to other
	// nodes.
	maxRequestBytes = 256 << 10
)

// Notify sends a deletion to this node's subscribers of the key, and returns how many have got it.
// It fails only if ctx ends.
type Notify func(ctx context.Context, d message.Deletion) (int, error)

// Service sends the notices of one node. It is safe for concurrent use.
type Service struct {
	nodes   peers.Nodes
	notices *notices.Service
	notify  Notify
	// There are two queues, so that a node that does not answer delays no client of this node.
	local, remote *queue

	sent, dropped atomic.Int64
}

// New returns a Service. Call it before the cluster runs.
func New(nodes peers.Nodes, notices *notices.Service, notify Notify) *Service {
	s := &Service{nodes: nodes, notices: notices, notify: notify}
	// Only the remote queue delays a stop, because the other nodes keep filling the local one.
	s.local, s.remote = newQueue(func(int) {}), newQueue(notices.AddPending)
	nodes.Handle(topic, s.receive)
	return s
}

// RegisterMetrics registers the metrics of s with reg.
func (s *Service) RegisterMetrics(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_deletion_notices_sent_total", "Notices of deleted messages that were sent to clients.", &s.sent)
	metric.Counter(reg, "gopush_deletion_notices_dropped_total", "Deletions that were not reported to this node's clients or to the other nodes, because too many were waiting.", &s.dropped)
}

// Report announces that the messages of key with the given IDs were deleted. Without IDs, any
// messages of the key may have been deleted. Report does not block, and does not keep the slice.
func (s *Service) Report(key string, ids ...int64) {
	s.addLocal(key, ids)
	if !peers.IsSingle(s.nodes) && !s.remote.add(key, ids) {
		s.dropped.Add(1)
		s.notices.ReloadRemote()
	}
}

func (s *Service) addLocal(key string, ids []int64) {
	if !s.local.add(key, ids) {
		s.dropped.Add(1)
		s.notices.ReloadLocal()
	}
}

// Run sends the notices until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.remote.run(ctx, s.sendToNodes) })
	s.local.run(ctx, s.sendToClients)
	wg.Wait()
}

func (s *Service) sendToClients(ctx context.Context, batch []message.Deletion) {
	for _, d := range batch {
		sent, err := s.notify(ctx, d)
		s.sent.Add(int64(sent))
		if err != nil {
			return
		}
	}
}

// sendToNodes sends the batch as JSON arrays.
func (s *Service) sendToNodes(ctx context.Context, batch []message.Deletion) {
	for len(batch) > 0 && ctx.Err() == nil {
		request := []byte{'['}
		for ; len(batch) > 0 && len(request) < maxRequestBytes; batch = batch[1:] {
			text, _ := json.Marshal(batch[0]) // Strings and numbers can always be encoded.
			request = append(append(request, text...), ',')
		}
		request[len(request)-1] = ']'
		s.notices.Send(ctx, topic, string(request))
	}
}

func (s *Service) receive(_ context.Context, request string) ([]string, error) {
	var batch []message.Deletion
	if err := json.Unmarshal([]byte(request), &batch); err != nil {
		return nil, err
	}
	for _, d := range batch {
		s.addLocal(d.Key, d.IDs)
	}
	return nil, nil
}
