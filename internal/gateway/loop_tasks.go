package gateway

import (
	"context"
	"slices"
)

// chore is a task that involves many connections. It runs in portions, one per turn of the loop, so
// that other connections are served in between. The argument "budget", which is at least 1, limits
// how many connections one call handles. The call reports whether any connections are left.
type chore func(budget int) (more bool)

// startTask starts the chore c. It runs the first portion, of up to publisherWrites connections,
// immediately, and leaves the rest to later turns.
func (l *loop) startTask(c chore) {
	if c(publisherWrites) {
		l.chores = append(l.chores, c)
	}
}

// runTasks runs the next portion of each chore. The chores share the budget equally.
func (l *loop) runTasks(budget int) {
	chores := l.chores
	l.chores = nil // A chore may begin other chores.
	share := budget / max(len(chores), 1)
	chores = slices.DeleteFunc(chores, func(c chore) bool { return !c(max(share, 1)) })
	l.chores = append(chores, l.chores...)
}

// looksATurn is the maximum number of connections that a chore visits in one turn, including those
// that need no work.
const looksATurn = 16 * slice

// visitConns calls f for each connection, over several turns if necessary, and then calls done. The
// function f returns how much of the turn's budget it has used.
func (l *loop) visitConns(f func(*conn) (used int), done func()) {
	next := uint32(1)
	l.startTask(func(budget int) bool {
		for looks := looksATurn; next <= l.conns.Top() && looks > 0 && budget > 0; looks-- {
			c := l.connAt(next)
			if next++; c != nil {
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

// ask runs the function "do" on the loop l and waits for the answer that the function sends. The
// answer may come some turns later. If ctx ends first, ok is false.
func ask[T any](ctx context.Context, l *loop, do func(l *loop, answer chan<- T)) (answer T, ok bool) {
	answers := make(chan T, 1)
	l.do(func(l *loop) { do(l, answers) })
	select {
	case answer = <-answers:
		return answer, true
	case <-ctx.Done():
		return answer, false
	}
}
