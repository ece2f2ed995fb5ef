package notices

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"gopush/internal/peers"
)

const (
	pollInterval = 2 * time.Second
	// maxSilence is the time without a report after which a process that can no longer be asked
	// counts as ended.
	maxSilence = 2*pollInterval + peers.AnswerTimeout
)

// Check exchanges reports with the other nodes now, without blocking. Call it when this node has
// joined the cluster. It has missed all earlier notices, and should learn that before it has pages.
func (s *Service) Check() {
	select {
	case s.needsCheck <- struct{}{}:
	default:
	}
}

func (s *Service) watchPeers(ctx context.Context) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.needsCheck:
		case <-ctx.Done():
			return
		}

		silent := s.exchangeReports(ctx)
		if s.senders.review(silent) {
			s.ReloadLocal()
		}
	}
}

// exchangeReports asks all other nodes for their reports, and returns those that have not answered.
func (s *Service) exchangeReports(ctx context.Context) (silent []string) {
	ctx, cancel := context.WithTimeout(ctx, peers.AnswerTimeout)
	defer cancel()

	var wg sync.WaitGroup
	// While this process drains, a standby may answer the questions that are sent to its name.
	if !slices.Contains(s.nodes.Members(), s.nodes.Self()) {
		wg.Go(func() { s.sendReports(ctx, false) })
	}

	var mu sync.Mutex
	for _, node := range s.nodes.Others() {
		wg.Go(func() {
			if !s.poll(ctx, node) {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, node)
			}
		})
	}
	wg.Wait()
	return silent
}

// poll records the report of node, and reports whether the node has answered.
func (s *Service) poll(ctx context.Context, node string) bool {
	texts, err := s.nodes.Call(ctx, node, missedTopic, s.nodes.Self())
	if err != nil || len(texts) != 2 {
		return false
	}
	missed, err := strconv.ParseInt(texts[1], 10, 64)
	if err != nil {
		return false
	}

	s.senders.note(report{Node: node, Process: texts[0], Missed: missed})
	return true
}

// A sender is another process that may send notices to this node.
type sender struct {
	report           // the latest one; it has only the field Node if the process has never answered
	heard  time.Time // when that report arrived
}

// senderList finds lost notices in the reports of the other processes.
type senderList struct {
	mu      sync.Mutex
	all     []*sender
	hasLoss bool // a report has shown a loss since the last review
}

// note records a report. Reports may arrive out of order.
func (l *senderList) note(r report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.all, func(s *sender) bool {
		return s.Node == r.Node && (s.Process == r.Process || s.Process == "")
	})
	if i < 0 {
		i, l.all = len(l.all), append(l.all, new(sender))
	}

	known := l.all[i]
	l.hasLoss = l.hasLoss || r.Missed > known.Missed
	r.Missed, r.IsLast = max(r.Missed, known.Missed), r.IsLast || known.IsLast
	*known = sender{r, time.Now()}
}

// review forgets the processes that have ended, and reports whether notices may have been lost
// since the last call. The argument lists the nodes that were just asked, and have not answered.
func (l *senderList) review(silent []string) (hasLoss bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasLoss, l.hasLoss = l.hasLoss, false

	var remaining []*sender
	for _, s := range l.all {
		mayBeSlow := !s.IsLast && slices.Contains(silent, s.Node)
		if mayBeSlow || time.Since(s.heard) < maxSilence {
			remaining = append(remaining, s)
		} else if !s.IsLast {
			hasLoss = true
		}
	}

	for _, node := range silent {
		if !slices.ContainsFunc(remaining, func(s *sender) bool { return s.Node == node }) {
			remaining = append(remaining, &sender{Node: node})
		}
	}
	l.all = remaining
	return hasLoss
}
