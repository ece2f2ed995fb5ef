package postgres

import (
	"context"
	"sync"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
	"gopush/internal/store/announce"
	"gopush/internal/store/pg"
)

// sideConnections is the size of the pool for probes and announcements. One connection may be
// waiting for a standby.
const sideConnections = 2

// A serverWatch is the part of a Store that watches the server and the other nodes. It implements
// store.Server, store.Health, store.Dated, and the methods of store.Shared for losses and replicas.
// Its fields never change.
type serverWatch struct {
	guard        *guard
	monitor      *monitor
	announcer    *announce.Announcer
	emptyCommits *store.Combiner[struct{}, struct{}]

	stopped context.Context // ends when stop is called
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
}

// watchServer checks whether the server has lost data, and starts to watch it. It succeeds even if
// the server accepts no writes at the moment. The caller must call stop.
func watchServer(ctx context.Context, db *pg.DB, seen *witness, cfg Config) (*serverWatch, error) {
	side, err := db.Separate(sideConnections)
	if err != nil {
		return nil, err
	}
	g := &guard{witness: seen, main: db, side: side, now: cfg.Now, log: cfg.Log, entering: make(chan struct{}, 1)}
	w := &serverWatch{
		guard:   g,
		monitor: &monitor{guard: g, log: cfg.Log},
		announcer: announce.New(announce.Config{
			Board:   board{g},
			Server:  "database",
			Setting: "postgres.schema",
			Log:     cfg.Log,
		}),
	}
	w.emptyCommits = &store.Combiner[struct{}, struct{}]{Call: w.commitEmpty, Timeout: pg.DefaultTimeout, MaxCalls: 2}
	err = g.enter(ctx, nil)
	if err == nil {
		err = w.monitor.probe(ctx)
	}
	if w.monitor.facts.Load() == nil {
		side.Close()
		return nil, err
	}
	w.stopped, w.cancel = context.WithCancel(context.Background())
	w.tasks.Go(func() { w.monitor.watch(w.stopped) })
	w.tasks.Go(func() { w.announcer.Run(w.stopped) })
	return w, nil
}

// guardedDB returns the DB on which the store must run all its transactions.
func (w *serverWatch) guardedDB() *pg.DB { return w.guard.main.Intercept(w.monitor.run) }

// stop withdraws the announcement, and closes the connections that watchServer has opened.
func (w *serverWatch) stop() {
	w.cancel()
	w.tasks.Wait()
	w.announcer.Leave()
	w.guard.side.Close()
}

// CheckWrites implements store.Server.
func (w *serverWatch) CheckWrites(ctx context.Context) error { return w.monitor.probe(ctx) }

// Healthy implements store.Health. The result is at most a few seconds old.
func (w *serverWatch) Healthy() error {
	if w.stopped.Err() != nil {
		return errStoreClosed
	}
	return w.monitor.health()
}

// Identity implements store.Server. It changes if the schema is dropped and created again.
func (w *serverWatch) Identity() string { return w.monitor.facts.Load().identity }

// Created implements store.Dated. After any loss of data, even a partial one, it returns the time
// of the loss, as if the store had been created then.
func (w *serverWatch) Created() int64 { return w.monitor.facts.Load().created }

// LastLoss implements store.Shared. The store forgets a loss after 100 further terms.
func (w *serverWatch) LastLoss() store.Loss {
	loss := w.monitor.facts.Load().loss
	if loss.Cause == "" {
		return store.Loss{}
	}
	return loss
}

// Restrictions returns the guarantees that are weaker on the current server. It does not block.
func (w *serverWatch) Restrictions() []store.Finding {
	return walRestrictions(w.guard.main.Schema(), w.guard.term.Load().refusals)
}

// Enter implements store.Server. An asynchronous standby may never receive this node's
// announcement. After a switchover, the other nodes could then confirm that nothing was lost
// without asking this node. So Enter waits until their commits from before the announcement are too
// old for such a confirmation; see maxBlindTime.
func (w *serverWatch) Enter(ctx context.Context, p store.Process) error {
	b := board{w.guard}
	// Check before announcing too, because the announcement removes the entries of silent nodes
	// that have the same name.
	hadWitnesses := b.hasWitnesses(ctx)
	if err := w.announcer.Enter(ctx, p); err != nil {
		return err
	}
	if hadWitnesses || b.hasWitnesses(ctx) {
		return sleep.For(ctx, maxBlindTime)
	}
	return nil
}

// ForeignNodes implements store.Server.
func (w *serverWatch) ForeignNodes() int { return w.announcer.ForeignNodes() }

// Conflict implements store.Server.
func (w *serverWatch) Conflict() error { return w.announcer.Conflict() }
