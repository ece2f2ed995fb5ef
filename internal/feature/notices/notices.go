// Package notices carries the notices of marks and deletions to the other nodes. If a notice may
// have been lost, it makes pages load their lists again. In this package, a page is a connected
// client, such as a web page, and a list is the messages of one key that the client shows.
//
// A notice is neither stored nor repeated. Instead, each node counts the notices that each other
// node has not confirmed, and each node asks all others for that count:
//
//	Send ──> other node confirms? ── no ──> count of missed notices <── asked every two seconds
//
// A node reloads its pages if such a count has grown, or if another process has ended without a
// last report, because that process may have had unsent notices. A clean stop therefore costs
// nothing. Neither does a link that breaks without losing a notice, or a node that is merely slow
// to answer the question.
package notices

import (
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/peers"
)

// Pages returns an iterator over the connections of this node. Each step tells one connection to
// load its lists again, and yields the number of those lists.
type Pages func(ctx context.Context) iter.Seq[int]

// Service sends the notices of one node. It is safe for concurrent use.
type Service struct {
	nodes       peers.Nodes
	pages       Pages
	process     string        // distinguishes this process from an earlier one of the same name
	needsReload chan struct{} // capacity 1
	needsCheck  chan struct{} // capacity 1
	report      peers.Procedure[report, struct{}]
	senders     senderList
	pending     atomic.Int64 // see AddPending

	mu        sync.Mutex
	total     int64            // the requests with notices that were sent or dropped
	confirmed map[string]int64 // how many of those requests each other node has confirmed
}

// New returns a Service. Call it before the cluster runs.
func New(nodes peers.Nodes, pages Pages) *Service {
	s := &Service{
		nodes: nodes, pages: pages, process: rand.Text(),
		needsReload: make(chan struct{}, 1), needsCheck: make(chan struct{}, 1),
	}
	nodes.Handle(missedTopic, s.answerMissed)
	s.report = peers.NewProcedure(nodes, reportTopic, s.receiveReport)
	return s
}

// Run finds lost notices and reloads pages until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if !peers.IsSingle(s.nodes) {
		wg.Go(func() { s.watchPeers(ctx) })
	}
	s.reloadOnDemand(ctx)
	wg.Wait()
}

// Send passes a request with notices to the handlers of topic on all other nodes. It waits for
// their answers, but no longer than peers.AnswerTimeout.
func (s *Service) Send(ctx context.Context, topic, request string) {
	ctx, cancel := context.WithTimeout(ctx, peers.AnswerTimeout)
	defer cancel()
	others := s.nodes.Others()
	missing := s.nodes.Ask(ctx, "", topic, request, func([]string) error { return nil })

	s.mu.Lock()
	defer s.mu.Unlock()
	s.total++
	// A new map omits the nodes that have left.
	confirmed := make(map[string]int64, len(others))
	for _, node := range others {
		confirmed[node] = s.confirmed[node]
		if !slices.Contains(missing, node) {
			confirmed[node]++
		}
	}
	s.confirmed = confirmed
}

// ReloadRemote records that the other nodes will not get a notice, so that their pages reload. It
// does not block.
func (s *Service) ReloadRemote() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total++
}
