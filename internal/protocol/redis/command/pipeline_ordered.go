package command

import (
	"context"
	"time"
)

// Syncs lets writes that are made one after another share a sync of the disk. store.SyncDeferrer
// documents the method.
type Syncs interface {
	DeferSync(ctx context.Context) (_ context.Context, sync func(context.Context) error)
}

// syncedCommands are those pipelinedCommands that wait for a sync of the embedded store.
const syncedCommands = "del unlink xack xdel xtrim " +
	"xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid"

// startTimeDivisor limits the time in which the commands of an ordered pipeline begin, to this
// fraction of the store's timeout. Each command thus has almost as much time as it would have
// alone.
const startTimeDivisor = 10

// keepsOrder reports whether the commands of a Pipeline run one after another.
func (s *Server) keepsOrder() bool { return s.cfg.Syncs != nil }

// runInOrder runs the commands one after another, and then waits for one sync. If the commands are
// slow, it removes the last ones from p without running them. They are still in the connection's
// input, so they become the next pipeline.
func (p *Pipeline) runInOrder(ctx context.Context) {
	began, stats := time.Now(), &p.server.Stats
	deadline, hasDeadline := ctx.Deadline()
	timeout := deadline.Sub(began)

	deferred, sync := p.server.cfg.Syncs.DeferSync(ctx)
	for i := range p.steps {
		s := &p.steps[i]
		if s.run != nil {
			s.reply, s.done = s.run(deferred)
		}
		if hasDeadline && time.Since(began) > timeout/startTimeDivisor {
			p.steps = p.steps[:i+1]
			break
		}
	}
	stats.Commands.Add(int64(len(p.steps)))

	// The last command may have used up the time, which must not fail the commands before it.
	if hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
	}
	err := sync(ctx)
	for i := range p.steps {
		s := &p.steps[i]
		if err != nil && s.run != nil {
			s.reply = p.server.AppendError(nil, err)
		}
		s.run = nil
	}
}
