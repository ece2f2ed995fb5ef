package gateway

import (
	"context"
	"iter"

	"gopush/internal/message"
)

// ReloadLists returns an iterator over the connections that show lists of messages. Each step tells
// one connection to load its lists again, and yields the number of those lists. It sends notices of
// deletions without IDs, which older clients understand too. Connections that open meanwhile are
// left out.
func (g *Gateway) ReloadLists(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, l := range g.loops {
			for _, number := range findConnsWithLists(ctx, l) {
				sent := 0
				err := g.visitSessions(ctx, []uint64{number}, func(s Session) { sent = reloadLists(s) })
				if err != nil || !yield(sent) {
					return
				}
			}
		}
	}
}

// findConnsWithLists returns the Session.Number of each connection of l that shows a list.
func findConnsWithLists(ctx context.Context, l *loop) []uint64 {
	numbers, _ := askLoop(ctx, l, func(l *loop, answer chan<- []uint64) {
		var found []uint64
		l.visitConns(func(c *conn) int {
			if s := (Session{l, c}); c.state == open && len(listedKeys(s)) > 0 {
				found = append(found, s.Number())
			}
			return 1 + c.numSubscriptions()
		}, func() { answer <- found })
	})
	return numbers
}

func listedKeys(s Session) []string {
	if p, ok := s.l.protocolOf(s.c).(DeletionNotifying); ok && s.Subscriptions() > 0 {
		return p.ListedKeys(s)
	}
	return nil
}

func reloadLists(s Session) (sent int) {
	for _, key := range listedKeys(s) {
		deletion := message.Deletion{Key: key}
		if !s.c.isClosing() && sendDeleted(s.l, s.c, deletion.AppendJSON(nil)) {
			sent++
		}
	}
	return sent
}
