package gateway

import (
	"context"
	"slices"
)

// task is work that involves many connections. It runs in portions, one per turn of the loop, so
// that other connections are served in between. The argument "budget", which is at least 1, limits
// how many connections one call handles. The call reports whether any connections are left.
type task func(budget int) (more bool)

// startTask starts the task c. It runs the first portion, of up to publisherWrites connections,
// immediately, and leaves the rest to later turns.
func (l *loop) startTask(c task) {
	if c(publisherWrites) {
		l.tasks = append(l.tasks, c)
	}
}

// runTasks runs the next portion of each task. The argument "budget" is the number of connections
// to handle, which is divided equally among the tasks.
func (l *loop) runTasks(budget int) {
	tasks := l.tasks
	l.tasks = nil // A task may begin other tasks.
	share := budget / max(len(tasks), 1)
	tasks = slices.DeleteFunc(tasks, func(c task) bool { return !c(max(share, 1)) })
	l.tasks = append(tasks, l.tasks...)
}

// maxVisitsPerTurn is the maximum number of connections that a task visits in one turn, including
// those that need no work.
const maxVisitsPerTurn = 16 * turnBudget

// visitConns calls f for each connection, over several turns if necessary, and then calls done. The
// function f returns how much of the turn's budget it has used.
func (l *loop) visitConns(f func(*conn) (used int), done func()) {
	next := uint32(1)
	l.startTask(func(budget int) bool {
		for remaining := maxVisitsPerTurn; next <= l.conns.Top() && remaining > 0 && budget > 0; remaining-- {
			c := l.connAt(next)
			next++
			if c != nil {
				budget -= f(c)
			}
		}
		if next <= l.conns.Top() {
			return true
		}
		done()
		return false
	})
}

// visitEach calls f for those of the given connections that are still open, a few in each turn of
// the loop, and then calls done.
func (l *loop) visitEach(ids []id, f func(*conn), done func()) {
	l.startTask(func(budget int) bool {
		for ; len(ids) > 0 && budget > 0; budget-- {
			if c := l.find(ids[0]); c != nil && !c.isClosing() {
				f(c)
			}
			ids = ids[1:]
		}
		if len(ids) == 0 {
			done()
		}
		return len(ids) > 0
	})
}

// askLoop runs the function "do" on the loop l and waits for the answer that the function sends.
// The answer may come some turns later. If ctx ends first, ok is false.
func askLoop[T any](ctx context.Context, l *loop, do func(l *loop, answer chan<- T)) (answer T, ok bool) {
	answers := make(chan T, 1)
	l.do(func(l *loop) { do(l, answers) })
	select {
	case answer = <-answers:
		return answer, true
	case <-ctx.Done():
		return answer, false
	}
}
