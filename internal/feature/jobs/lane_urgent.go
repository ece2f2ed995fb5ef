package jobs

import "context"

// When the prompt lane is late, it leaves jobs to the backlog without reading them. Urgent jobs
// among them would wait for the whole backlog. So between its scans, the backlog lane reads the
// jobs that were added to its range, and handles the urgent ones. Reading a job costs far less than
// handling it.

// serveUrgent handles the urgent jobs of the backlog from the given name on. It returns the name at
// which the next call must begin. It does nothing in other lanes.
func (l *lane) serveUrgent(ctx context.Context, from string) (next string, err error) {
	q := l.queue
	if l != q.backlog || q.FindUrgent == nil {
		return from, nil
	}
	var to string
	l.locked(func() { to = q.boundary })
	l.isOutOfOrder = true
	for from < to && err == nil && q.mayWork(ctx) {
		from, err = l.scan(ctx, from, to)
	}
	l.isOutOfOrder = false
	return from, err
}
