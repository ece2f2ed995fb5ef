package notices

import (
	"context"
	"strconv"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
)

const (
	// missedTopic asks for the report to the node that the query names.
	missedTopic = "missed-notices"
	// reportTopic carries a report for which the receiver has not asked.
	reportTopic = "notices-report"

	// pendingPollInterval is how often Leave checks whether all notices have been sent.
	pendingPollInterval = 10 * time.Millisecond
)

// A report tells a node how many requests with notices it has missed from one process.
type report struct {
	Node, Process string
	Missed        int64 // never decreases
	IsLast        bool  // the process stops, and has no unsent notices
}

// missedBy returns the number of this process's requests that node has missed.
func (s *Service) missedBy(node string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total - s.confirmed[node]
}

// answerMissed is the handler of missedTopic.
func (s *Service) answerMissed(_ context.Context, node string) ([]string, error) {
	return []string{s.process, strconv.FormatInt(s.missedBy(node), 10)}, nil
}

// receiveReport is the handler of reportTopic.
func (s *Service) receiveReport(_ context.Context, r report) (struct{}, error) {
	s.senders.note(r)
	return struct{}{}, nil
}

// sendReports sends each other node its report.
func (s *Service) sendReports(ctx context.Context, isLast bool) {
	var wg sync.WaitGroup
	for _, node := range s.nodes.Others() {
		r := report{Node: s.nodes.Self(), Process: s.process, Missed: s.missedBy(node), IsLast: isLast}
		// A node that does not get its report reloads its pages.
		wg.Go(func() { _, _ = s.report.Call(ctx, node, r) })
	}
	wg.Wait()
}

// AddPending changes the number of notices that wait in the queues of other packages, or that
// requests in progress may cause. A queue adds a notice before it accepts it, and subtracts it
// after Send or ReloadRemote has returned.
func (s *Service) AddPending(delta int) { s.pending.Add(int64(delta)) }

// Leave waits until no notice is pending, and tells the other nodes so. The end of this process
// then reloads no page, unless ctx ends first. Call Leave when no further request can begin,
// while the links are still up.
func (s *Service) Leave(ctx context.Context) {
	if peers.IsSingle(s.nodes) {
		return
	}
	for s.pending.Load() > 0 {
		if sleep.For(ctx, pendingPollInterval) != nil {
			return
		}
	}
	s.sendReports(ctx, true)
}
