package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// Postgres measures how a store in PostgreSQL performs as it grows. It fills the store through a
// node, and measures these stages:
//
//  1. With a tenth of the keys: the CPU use while idle, and the time of a resume, in which a
//     client subscribes and reads the stored messages of a key.
//  2. The rate of pushes and of plain INSERTs before, during and after a long transaction.
//  3. With all keys: the CPU use while idle and the time of a resume again.
//  4. Whether the store removes expired messages as fast as new messages are pushed.
//
// At the end, it counts the messages of every key. The report is also returned if the error wraps
// ErrFailed.
func Postgres(ctx context.Context, cfg PostgresConfig) (report *StageReport, err error) {
	const day = 24 * 3600
	cfg.Store = InPostgres
	// A slow reply should be measured, and should not end a run that has taken minutes.
	l := layout{expire: day, maxStored: neverTrimmed, flags: []string{"--store-timeout", "1m"}}
	t, err := cfg.newTrial(ctx, &gopush{binary: cfg.Binary, protocol: TCP}, l)
	if err != nil {
		return nil, err
	}
	defer t.finish(ctx, &err)
	r := &postgresRun{
		PostgresConfig: cfg, trial: t, db: t.store.database,
		stored: make(keyCounts, cfg.Keys), report: &StageReport{live: cfg.Live},
	}
	if err := r.run(ctx); err != nil {
		return r.report, err
	}
	return r.report, r.report.Tally.Err()
}

// postgresRun holds the state of the Postgres measurement.
type postgresRun struct {
	PostgresConfig
	trial  *trial
	db     *database
	stored keyCounts // acknowledged messages that do not expire during the run
	report *StageReport
}

func (r *postgresRun) run(ctx context.Context) error {
	small, err := r.measureSize(ctx, "a tenth", r.Keys/10)
	if err != nil {
		return err
	}
	// Fill the keys only halfway. The pushes of measureOpenTransaction add about the other half.
	if err := r.fill(ctx, r.Keys, (r.PerKey+1)/2); err != nil {
		return err
	}
	if err := r.measureOpenTransaction(ctx); err != nil {
		return err
	}
	full, err := r.measureSize(ctx, "full size", r.Keys)
	if err != nil {
		return err
	}
	r.report.addResult(
		figure{"resume_ratio", "time of a resume, full size ÷ a tenth", "%.2f", divide(full.resume, small.resume)},
		figure{"idle_ratio", "idle CPU of node and PostgreSQL, full size ÷ a tenth", "%.2f", divide(full.idle, small.idle)})
	if err := r.measureExpiry(ctx); err != nil {
		return err
	}
	r.report.Tally, err = r.trial.countStored(ctx, InPostgres, r.stored.streams())
	return err
}

// fill pushes to the given number of keys until each has at least perKey messages. It uses large
// batches and no delay, to save time.
func (r *postgresRun) fill(ctx context.Context, keys, perKey int) error {
	const batch, connections = 250, 8
	r.trial.store.pauseDelay(true)
	defer r.trial.store.pauseDelay(false)
	load := &keysLoad{
		connect: r.trial.connectWriter(r.trial.layout.expire, batch), acknowledged: r.stored[:keys],
		inFlight: batch * connections, batch: batch, size: r.Size,
	}
	before, start := r.stored.total(), time.Now()
	if err := load.fill(ctx, perKey); err != nil {
		return fmt.Errorf("fill the store: %w", err)
	}
	seconds, total := time.Since(start).Seconds(), r.stored.total()
	r.report.addStage(fmt.Sprintf("fill %d keys to %d messages each", keys, perKey),
		figure{"messages", "messages in all", "%.0f", float64(total)},
		figure{"seconds", "s", "%.0f", seconds},
		figure{"per_second", "per second", "%.0f", float64(total-before) / seconds})
	return nil
}

// measureOpenTransaction compares the pushes during a long transaction with the pushes before and
// after it. The store grows meanwhile, so neither the earlier nor the later pushes alone would be a
// fair baseline.
func (r *postgresRun) measureOpenTransaction(ctx context.Context) error {
	if err := r.fillBaseline(ctx); err != nil {
		return err
	}
	before, err := r.measureRounds(ctx, "before the transaction")
	if err != nil {
		return err
	}
	r.report.addResult(figure{"insert_ratio", "pushes ÷ plain INSERTs", "%.2f", medianOf(before, KeysRun.ratio)})
	var during []KeysRun
	err = r.db.holdSnapshot(ctx, func() (err error) {
		if err := r.pushDuringTransaction(ctx); err != nil {
			return err
		}
		during, err = r.measureRounds(ctx, "during the transaction")
		return err
	})
	if err != nil {
		return err
	}
	// Remove the dead rows that the open transaction has retained, so that they do not slow down
	// the following pushes.
	if err := r.db.exec(ctx, "VACUUM (ANALYZE)"); err != nil {
		return err
	}
	after, err := r.measureRounds(ctx, "after the transaction")
	if err != nil {
		return err
	}
	without := slices.Concat(before, after)
	rate := func(run KeysRun) float64 { return run.PushesPerSecond }
	cpu := func(run KeysRun) float64 { return run.PostgresCPUPerPush }
	r.report.addResult(
		figure{"transaction_ratio", "pushes with ÷ without the open transaction", "%.2f", medianOf(during, rate) / medianOf(without, rate)},
		figure{"transaction_cpu_ratio", "CPU of PostgreSQL per push, with ÷ without it", "%.2f", divide(medianOf(during, cpu), medianOf(without, cpu))})
	return r.db.exec(ctx, "TRUNCATE app_messages")
}

// fillBaseline inserts as many rows into app_messages as the store has messages, so that pushes and
// plain INSERTs write to tables of the same size.
func (r *postgresRun) fillBaseline(ctx context.Context) error {
	const insert = `
		INSERT INTO app_messages (key, payload)
		SELECT 'user-' || (n % $1), $3 FROM generate_series(0, $2::bigint - 1) n ORDER BY 1`
	if err := r.db.exec(ctx, insert, r.Keys, r.stored.total(), newPayload(r.Size)); err != nil {
		return fmt.Errorf("fill the table of the baseline: %w", err)
	}
	return r.db.exec(ctx, "VACUUM (ANALYZE)")
}

// measureRounds measures pushes and plain INSERTs in alternating order.
func (r *postgresRun) measureRounds(ctx context.Context, when string) (all []KeysRun, err error) {
	for round := range max(1, r.Runs) {
		run, err := r.compareWithInserts(ctx, r.trial, r.stored, round)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", when, err)
		}
		r.report.addStage(fmt.Sprintf("%s, round %d, pushes", when, round+1), run.figures()...)
		r.report.addStage(fmt.Sprintf("%s, round %d, INSERTs", when, round+1), run.Baseline.figures()...)
		all = append(all, run)
	}
	return all, nil
}

// pushDuringTransaction pushes at full speed for the duration r.Transaction. It divides that time
// into five intervals, and reports each interval as a stage.
func (r *postgresRun) pushDuringTransaction(ctx context.Context) error {
	const parts = 5
	load := r.pushLoad(r.trial, r.trial.layout.expire, r.stored)
	for part := range time.Duration(parts) {
		run, err := load.measure(ctx, r.trial, 0, r.Transaction/parts)
		if err != nil {
			return fmt.Errorf("during the transaction: %w", err)
		}
		r.report.addStage(fmt.Sprint("transaction open for ", r.Transaction*(part+1)/parts), run.figures()...)
	}
	return nil
}

// holdSnapshot calls work while another connection has a transaction open. Like pg_dump, the
// transaction has a snapshot, which keeps PostgreSQL from removing old row versions. It also has a
// transaction ID, as a long write would.
func (d *database) holdSnapshot(ctx context.Context, work func() error) error {
	const oldest = "SELECT backend_xmin::text FROM pg_stat_get_activity(pg_backend_pid()), pg_current_xact_id()"
	return d.withConn(ctx, func(conn *pgx.Conn) error {
		return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
			var first, last string
			if err := tx.QueryRow(ctx, oldest).Scan(&first); err != nil {
				return err
			}
			if err := work(); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, "SELECT pg_stat_clear_snapshot()"); err != nil {
				return err
			}
			if err := tx.QueryRow(ctx, oldest).Scan(&last); err != nil || last == first {
				return err
			}
			return errors.New("the open transaction did not keep its snapshot")
		})
	})
}
