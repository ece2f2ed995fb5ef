package measure

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// neverTrimmed is a limit on the stored messages per key that is so high that no measurement
// reaches it. The store therefore never trims old messages.
const neverTrimmed = 1 << 24

// Keys measures stored pushes over HTTP to many keys without subscribers. The default store is
// Redis. With PostgreSQL, each run also measures the same load as plain INSERTs and, if one push
// is in flight, as unstored pushes. Afterwards Keys counts the stored messages of each key. The
// report is also returned if the error wraps ErrFailed.
func Keys(ctx context.Context, cfg KeysConfig) (*KeysReport, error) {
	if cfg.Store == "" || cfg.Store == DefaultStore {
		cfg.Store = InRedis
	}
	cfg.Batch = cmp.Or(cfg.Batch, 1)
	started := 0
	runs, err := measureInTurn(ctx, &cfg.Config, func(ctx context.Context, s subject, runName string) (KeysRun, error) {
		round := started / len(cfg.Subjects)
		started++
		cfg.progress(runName)
		return cfg.run(ctx, s, round)
	})
	if err != nil {
		return nil, err
	}
	report := &KeysReport{Keys: cfg.Keys, InFlight: cfg.InFlight, Batch: cfg.Batch, Store: cfg.Store, Size: cfg.Size, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *KeysConfig) run(ctx context.Context, s subject, round int) (run KeysRun, err error) {
	const hour = 3600
	t, err := cfg.newTrial(ctx, s, layout{expire: hour, maxStored: neverTrimmed})
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	empty, err := cfg.redisMemory(t)
	if err != nil {
		return run, err
	}
	acknowledged := make(keyCounts, cfg.Keys)
	if cfg.Store == InPostgres {
		run, err = cfg.compareWithInserts(ctx, t, acknowledged, round)
	} else {
		run, err = cfg.measure(ctx, t, cfg.pushLoad(t, hour, acknowledged))
	}
	if err != nil {
		return run, err
	}
	full, err := cfg.redisMemory(t)
	if err != nil {
		return run, err
	}
	streams := acknowledged.streams()
	run.Acknowledged, run.KeysUsed = acknowledged.total(), len(streams)
	run.RedisPerKey = float64(full-empty) / float64(len(streams))
	run.Tally, err = t.countStored(ctx, cfg.Store, streams)
	return run, err
}

// redisMemory returns the bytes that Redis has allocated, or 0 with another store.
func (cfg *KeysConfig) redisMemory(t *trial) (int64, error) {
	if !cfg.Store.isRedis() {
		return 0, nil
	}
	return t.store.usedMemory()
}

// pushLoad returns the load that pushes messages with a lifetime of expire seconds to the server.
func (cfg *KeysConfig) pushLoad(t *trial, expire int, acknowledged keyCounts) *keysLoad {
	return &keysLoad{
		name: t.subject.name(), connect: t.connectWriter(expire, cfg.Batch), acknowledged: acknowledged,
		inFlight: cfg.InFlight, batch: cfg.Batch, size: cfg.Size, pause: cfg.Pause,
	}
}

// insertLoad returns the load of plain INSERTs with which pushLoad is compared. The INSERTs are
// batched even if the pushes are not, because a node also batches its writes to the store.
func (cfg *KeysConfig) insertLoad(t *trial) *keysLoad {
	const defaultBatch = 64
	l := &keysLoad{
		name: "plain INSERTs", connect: t.store.connectInserter, acknowledged: make(keyCounts, cfg.Keys),
		inFlight: cfg.InFlight, batch: cfg.Batch, size: cfg.Size, pause: cfg.Pause,
	}
	if l.batch == 1 {
		l.batch = defaultBatch
	}
	return l
}

func (cfg *KeysConfig) measure(ctx context.Context, t *trial, l *keysLoad) (KeysRun, error) {
	return l.measure(ctx, t, cfg.Duration/5, cfg.Duration)
}

// compareWithInserts measures pushes and their baseline. If one push is in flight, it also measures
// unstored pushes, because a single stored push needs at least the time of an INSERT and of an
// unstored push. The number of the round decides the order of the loads.
func (cfg *KeysConfig) compareWithInserts(ctx context.Context, t *trial, acknowledged keyCounts, round int) (KeysRun, error) {
	var run, baseline, unstored KeysRun
	step := func(result *KeysRun, l *keysLoad) func() error {
		return func() (err error) {
			*result, err = cfg.measure(ctx, t, l)
			return err
		}
	}
	steps := []func() error{step(&run, cfg.pushLoad(t, t.layout.expire, acknowledged)), step(&baseline, cfg.insertLoad(t))}
	isSingle := cfg.InFlight == 1
	if isSingle {
		l := cfg.pushLoad(t, 0, make(keyCounts, cfg.Keys))
		l.name += ", unstored"
		steps = append(steps, step(&unstored, l))
	}
	err := alternate(round, steps...)
	run.Baseline = &baseline
	if isSingle {
		run.Unstored, run.ReplySum = &unstored, baseline.ReplyTime.P50+unstored.ReplyTime.P50
		run.ReplyRatio = divide(run.ReplyTime.P50, run.ReplySum)
	}
	return run, err
}

// alternate calls the steps in order in even rounds, and in reverse order in odd rounds. It stops
// at the first error.
func alternate(round int, steps ...func() error) error {
	if round%2 == 1 {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// countStored compares the stored messages of keys with the expected numbers. It reads a shared
// store directly, and asks the node otherwise. It may change the names in keys.
func (t *trial) countStored(ctx context.Context, store Store, keys []stream) (tally Tally, err error) {
	switch {
	case store == InPostgres:
		tally, err = t.store.database.countMessages(ctx, keys)
	case store.isRedis():
		for i := range keys {
			keys[i].name = t.subject.(redisBacked).streamOf(keys[i].name)
		}
		tally, err = countStreams(t.store.Public, keys)
	default:
		tally, err = countStreams(t.server.Admin, keys)
	}
	if err != nil {
		return tally, fmt.Errorf("count the stored messages: %w", err)
	}
	return tally, nil
}
