package measure

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/base/sleep"
)

// The statements that Outbox compares.
const (
	callPush    = "SELECT gopush.push($1::text, $2::text)"
	insertEvent = "INSERT INTO app_events (key, payload) VALUES ($1, $2)"
)

// Outbox measures pushes from SQL: the time from a commit to the subscriber, and the rate of
// commits compared with plain INSERTs. At the end, it counts the stored messages of every key. The
// report is also returned if the error wraps ErrFailed.
func Outbox(ctx context.Context, cfg OutboxConfig) (report *StageReport, err error) {
	l := layout{connections: 1, keys: 1, maxStored: neverTrimmed, outbox: true}
	t, err := cfg.newTrial(ctx, &gopush{binary: cfg.Binary, protocol: TCP}, l)
	if err != nil {
		return nil, err
	}
	defer t.finish(ctx, &err)
	r := &outboxRun{OutboxConfig: cfg, trial: t, committed: make(keyCounts, cfg.Keys), report: &StageReport{live: cfg.Live}}
	if err := t.store.database.withConn(ctx, func(conn *pgx.Conn) error {
		r.conn = conn
		return r.run(ctx)
	}); err != nil {
		return r.report, err
	}
	return r.report, r.report.Tally.Err()
}

// outboxRun holds the state of the Outbox measurement, in which one node reads an outbox.
type outboxRun struct {
	OutboxConfig
	trial     *trial
	conn      *pgx.Conn // watches the outbox
	committed keyCounts
	report    *StageReport
}

// outboxRound holds the results of one round, which measures transactions that call gopush.push
// and, as the baseline, transactions with a plain INSERT.
type outboxRound struct {
	KeysRun
	backlog int           // highest number of rows that was seen in the outbox
	drain   time.Duration // time from the last commit until the outbox was empty
}

func (r *outboxRun) run(ctx context.Context) error {
	// A node may create the outbox after it has begun to listen.
	missing, err := awaitZero(ctx, 20*time.Millisecond, startTimeout, func() (n int, err error) {
		err = r.conn.QueryRow(ctx, "SELECT (to_regclass('gopush.outbox') IS NULL)::int").Scan(&n)
		return n, err
	})
	if err != nil || missing > 0 {
		return errors.Join(errors.New("the node did not create the outbox"), err)
	}
	if err := r.measureLatency(ctx); err != nil {
		return fmt.Errorf("from commit to subscriber: %w", err)
	}
	if err := r.measureCommits(ctx); err != nil {
		return err
	}
	stored, err := r.trial.countStored(ctx, r.Store, r.committed.streams())
	r.report.Tally.add(stored)
	return err
}

// measureLatency measures the time from a commit until a subscriber receives the message, for one
// message at a time. The pauses between the messages are random, so that the commits do not
// synchronize with the node's polling of the outbox.
func (r *outboxRun) measureLatency(ctx context.Context) error {
	t := r.trial
	if err := t.coordinator.grow(ctx, 1, 0); err != nil {
		return err
	}
	w, err := t.store.connectCaller(callPush)(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	one := []push{{t.coordinator.plan.keyOf(0), newPayload(r.Size)}}
	for sent := 1; sent <= r.Messages; sent++ {
		if err := sleep.For(ctx, r.Pause/2+rand.N(r.Pause)); err != nil {
			return err
		}
		t.sent[0]++
		stamp(one[0].payload, 0, t.sent[0], t.clock.now())
		if err := w.store(ctx, one); err != nil {
			return err
		}
		err := t.coordinator.waitUntil(ctx, func(total report) bool { return total.Through >= sent })
		if errors.Is(err, errStalled) {
			break // The tally reports the message as lost.
		} else if err != nil {
			return err
		}
	}
	all, err := t.coordinator.finish(ctx, t.sent)
	r.report.Tally.add(all.tally)
	latency := latencyOf(all.latency)
	r.report.addResult(
		figure{"latency_p50_ms", "ms from commit to subscriber, median", "%.1f", latency.P50 / 1000},
		figure{"latency_max_ms", "ms from commit to subscriber, longest", "%.1f", latency.Max / 1000})
	return err
}

// measureCommits compares transactions that call gopush.push with transactions that run a plain
// INSERT. The order of the two alternates from round to round.
func (r *outboxRun) measureCommits(ctx context.Context) error {
	rounds := make([]outboxRound, max(1, r.Runs))
	var backlog, drain float64
	for i := range rounds {
		round := &rounds[i]
		var baseline KeysRun
		err := alternate(i,
			func() error { return r.measurePushes(ctx, round) },
			func() (err error) {
				baseline, err = r.commit(ctx, insertEvent, make(keyCounts, r.Keys))
				return err
			})
		if err != nil {
			return err
		}
		round.Baseline = &baseline
		r.report.addStage(fmt.Sprintf("round %d, gopush.push", i+1), append(round.figures(),
			figure{"backlog", "rows of backlog at most", "%.0f", float64(round.backlog)},
			figure{"drain_seconds", "s to drain", "%.2f", round.drain.Seconds()})...)
		r.report.addStage(fmt.Sprintf("round %d, INSERT", i+1), baseline.figures()...)
		backlog, drain = max(backlog, float64(round.backlog)), max(drain, round.drain.Seconds())
	}
	r.report.addResult(
		figure{"insert_ratio", "commits with gopush.push ÷ commits with a plain INSERT", "%.2f", medianOf(rounds, outboxRound.ratio)},
		figure{"backlog", "rows in the outbox at most", "%.0f", backlog},
		figure{"drain_seconds", "seconds from the last commit until the outbox was empty, longest", "%.2f", drain})
	return nil
}

// commit measures transactions that consist of the given statement.
func (r *outboxRun) commit(ctx context.Context, sql string, committed keyCounts) (KeysRun, error) {
	load := &keysLoad{
		name: sql, connect: r.trial.store.connectCaller(sql), acknowledged: committed,
		inFlight: r.Clients, batch: 1, size: r.Size,
	}
	return load.measure(ctx, r.trial, r.Duration/5, r.Duration)
}

// measurePushes measures transactions that call gopush.push, and samples the number of rows in the
// outbox meanwhile. It then waits until the outbox is empty.
func (r *outboxRun) measurePushes(ctx context.Context, round *outboxRound) error {
	count := func() (rows int, err error) {
		err = r.conn.QueryRow(ctx, "SELECT count(*) FROM gopush.outbox").Scan(&rows)
		round.backlog = max(round.backlog, rows)
		return rows, err
	}
	err := sampleDuring(r.Duration/5, func() error {
		_, err := count()
		return err
	}, func() (err error) {
		round.KeysRun, err = r.commit(ctx, callPush, r.committed)
		return err
	})
	if err != nil {
		return err
	}
	end := time.Now()
	left, err := awaitZero(ctx, 50*time.Millisecond, 3*replyTimeout, count)
	round.drain = time.Since(end)
	if err == nil && left > 0 {
		return fmt.Errorf("the outbox does not drain: %d rows are left", left)
	}
	return err
}
