package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"gopush/internal/base/sleep"
)

// sizeCost holds the costs that should not depend on the size of the store.
type sizeCost struct {
	resume float64 // median time of a resume, in milliseconds
	idle   float64 // CPU use of the idle node and of PostgreSQL, in percent of a core
}

// measureSize fills the given number of keys, and measures the idle cost and resumes.
func (r *postgresRun) measureSize(ctx context.Context, name string, keys int) (cost sizeCost, err error) {
	if err := r.fill(ctx, keys, r.PerKey); err != nil {
		return cost, err
	}
	if err := r.db.settle(ctx); err != nil {
		return cost, err
	}
	size, err := r.db.queryInt(ctx, "SELECT pg_database_size(current_database())")
	if err != nil {
		return cost, err
	}
	idle, err := r.trial.measureUsage(func() error { return sleep.For(ctx, r.Idle) })
	if err != nil {
		return cost, err
	}
	percent := idle.server.Seconds * 1e6 / 100
	cost.idle = (idle.server.CPU + idle.postgres) / percent
	r.report.addStage(name+", idle",
		figure{"node_cpu_percent", "% of a core for the node", "%.2f", idle.server.CPU / percent},
		figure{"postgres_cpu_percent", "for PostgreSQL", "%.2f", idle.postgres / percent},
		figure{"node_rss_mib", "MiB resident in the node", "%.0f", idle.server.RSS / (1 << 20)},
		figure{"database_mib", "MiB in the database", "%.0f", float64(size) / (1 << 20)})
	cost.resume, err = r.measureResumes(ctx, name, keys)
	return cost, err
}

// measureResumes lets one client after another read the stored messages of a key (a resume), and
// returns the median time in milliseconds. It turns off the simulated network delay, which would
// hide a difference between a small and a large store.
func (r *postgresRun) measureResumes(ctx context.Context, name string, keys int) (float64, error) {
	r.trial.store.pauseDelay(true)
	defer r.trial.store.pauseDelay(false)
	clients, messages, took := max(1, min(keys/10, 2000)), 0, newHistogram()
	used, err := r.trial.measureUsage(func() error {
		for range clients {
			key := r.shortKey(keys)
			n := int(r.stored[key].Load())
			d, err := resumeKey(r.trial.server.Public, keyName(key), n)
			if err != nil {
				return fmt.Errorf("resume %s: %w", keyName(key), err)
			}
			recordDuration(took, d)
			messages += n
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return 0, err
	}
	latency, n := latencyOf(took), float64(clients)
	r.report.addStage(name+", resume",
		figure{"p50_ms", "ms p50", "%.2f", latency.P50 / 1000},
		figure{"p99_ms", "p99", "%.2f", latency.P99 / 1000},
		figure{"messages", "messages each", "%.1f", float64(messages) / n},
		figure{"node_cpu_us", "µs CPU of the node", "%.0f", used.server.CPU / n},
		figure{"postgres_cpu_us", "of PostgreSQL", "%.0f", used.postgres / n})
	return latency.P50 / 1000, nil
}

// shortKey samples random keys, and returns the one with the fewest messages. That key has PerKey
// messages or slightly more, so resumes read about the same number of messages at each store size.
func (r *postgresRun) shortKey(keys int) int {
	best := rand.IntN(keys)
	for range 100 {
		if key := rand.IntN(keys); r.stored[key].Load() < r.stored[best].Load() {
			best = key
		}
	}
	return best
}

// resumeKey subscribes to a key from its beginning, and returns the time from the request until the
// given number of messages has arrived.
func resumeKey(public, key string, messages int) (time.Duration, error) {
	conn, err := newPublisher(public, streamWriter{}, 1) // The codec is not used.
	if err != nil {
		return 0, err
	}
	defer conn.close()
	var codec tcpSubscriber
	start := time.Now()
	for request := codec.resume(key, 1); messages > 0 && err == nil; request = nil {
		err = conn.call(request, func(buf []byte) (int, error) {
			it, n, err := codec.next(buf)
			if it.kind == itemMessage {
				messages--
			}
			return n, err
		})
	}
	return time.Since(start), err
}

// measureExpiry pushes messages with a short lifetime to random keys at full speed, and measures
// how fast their rows are removed.
func (r *postgresRun) measureExpiry(ctx context.Context) error {
	const lifetime, parts = 2, 6 // The lifetime is in seconds.
	pushed := make(keyCounts, r.Keys)
	load := r.pushLoad(r.trial, lifetime, pushed)
	// Counting the rows would interrupt the pushes for seconds, and let the store's background
	// deletion of expired messages catch up. PostgreSQL's statistics are fast to read, but may be a
	// few seconds behind.
	const deletedRows = "SELECT n_tup_del FROM pg_stat_user_tables WHERE relid = 'gopush.messages'::regclass"
	base, err := r.db.queryInt(ctx, deletedRows)
	if err != nil {
		return err
	}
	var added, removed [parts + 1]float64
	for part := 1; part <= parts; part++ {
		run, err := load.measure(ctx, r.trial, 0, r.Expiry/parts)
		if err != nil {
			return fmt.Errorf("push messages that expire: %w", err)
		}
		deleted, err := r.db.queryInt(ctx, deletedRows)
		if err != nil {
			return err
		}
		added[part], removed[part] = float64(pushed.total()), float64(deleted-base)
		r.report.addStage(fmt.Sprint("expiry after ", r.Expiry*time.Duration(part)/parts),
			append(run.figures(), figure{"backlog", "rows not removed yet", "%.0f", added[part] - removed[part]})...)
	}
	const from = parts * 2 / 3
	lastThird := added[parts] - added[from]
	r.report.addResult(
		figure{"expiry_per_second", "pushes per second in the last third of the expiring messages", "%.0f", lastThird / (r.Expiry / 3).Seconds()},
		figure{"expiry_ratio", "rows removed ÷ messages pushed in that time", "%.2f", (removed[parts] - removed[from]) / lastThird})
	return r.awaitRemoval(ctx)
}

// awaitRemoval waits until the store has removed the messages with a short lifetime, for at most
// r.ExpiryWait. It reports the time that it waited, and the number of expired rows that are left.
func (r *postgresRun) awaitRemoval(ctx context.Context) error {
	start, lasting := time.Now(), r.stored.total()
	for {
		// Counting reads the whole table. The loop pauses between counts, so that it does not slow
		// down the deletion of expired messages much.
		rows, err := r.db.queryInt(ctx, "SELECT count(*) FROM gopush.messages")
		if err != nil {
			return err
		}
		if waited := time.Since(start); rows <= lasting || waited >= r.ExpiryWait {
			r.report.addResult(
				figure{"expiry_seconds", "seconds waited for expiry after the last push", "%.0f", waited.Seconds()},
				figure{"expired_left", "expired rows left after that time", "%.0f", float64(max(0, rows-lasting))})
			return nil
		}
		if err := sleep.For(ctx, r.ExpiryWait/30); err != nil {
			return err
		}
	}
}
