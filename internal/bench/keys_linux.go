package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"
)

// Keys measures stored pushes over HTTP to many keys without subscribers, with Redis as the store.
// Afterwards it counts the messages of each key in Redis. The report is also returned if the error
// wraps ErrFailed.
func Keys(ctx context.Context, cfg KeysConfig) (*KeysReport, error) {
	cfg.Store = InRedis
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &KeysReport{Keys: cfg.Keys, InFlight: cfg.InFlight, Size: cfg.Size, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *KeysConfig) run(ctx context.Context, s subject, runName string) (run KeysRun, err error) {
	const hour, neverTrimmed = 3600, 1 << 24
	t, err := cfg.newTrial(ctx, s, layout{expire: hour, maxStored: neverTrimmed})
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	load := &keysLoad{KeysConfig: cfg}
	defer load.close()
	if err := load.connect(t); err != nil {
		return run, err
	}
	empty, err := t.store.usedMemory()
	if err != nil {
		return run, err
	}
	cfg.progress(runName + ": pushing")
	if _, err := load.push(ctx, cfg.Duration/5); err != nil {
		return run, fmt.Errorf("warm up: %w", err)
	}
	if run, err = load.measure(ctx, t); err != nil {
		return run, err
	}
	cfg.progress(runName + ": counting")
	full, err := t.store.usedMemory()
	if err != nil {
		return run, err
	}
	streams := load.streams(s.(redisBacked))
	for _, s := range streams {
		run.Acknowledged += s.messages
	}
	run.KeysUsed = len(streams)
	run.RedisPerKey = float64(full-empty) / float64(len(streams))
	run.Tally, err = t.store.count(streams)
	return run, err
}

// keysLoad holds the publishers of one run of Keys.
type keysLoad struct {
	*KeysConfig
	publishers []*keysPublisher
}

// keysPublisher is a connection with one push in flight.
type keysPublisher struct {
	*publisher
	acknowledged []int // for each acknowledged push, the number of its key
}

func keyName(number int) string { return "user-" + strconv.Itoa(number) }

func (l *keysLoad) connect(t *trial) error {
	at := &t.server.Target
	for range l.InFlight {
		backend := t.subject.publisherCodec(at, t.layout.expire)
		conn, err := newPublisher(at.Admin, backend, 1)
		if err != nil {
			return err
		}
		l.publishers = append(l.publishers, &keysPublisher{publisher: conn})
	}
	return nil
}

func (l *keysLoad) close() {
	for _, p := range l.publishers {
		p.close()
	}
}

// push lets all publishers push for d, at least once each, and waits for the last reply. It returns
// the number of pushes. A push that fails or is not answered is an error.
func (l *keysLoad) push(ctx context.Context, d time.Duration) (pushes int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, l.close)()
	end := time.Now().Add(d)
	var pushing sync.WaitGroup
	for _, p := range l.publishers {
		pushes -= len(p.acknowledged)
		pushing.Go(func() {
			if err := l.pushUntil(p, end); err != nil {
				cancel(err)
			}
		})
	}
	pushing.Wait()
	for _, p := range l.publishers {
		pushes += len(p.acknowledged)
	}
	return pushes, context.Cause(ctx)
}

func (l *keysLoad) pushUntil(p *keysPublisher, end time.Time) error {
	if err := p.conn.SetDeadline(end.Add(l.Pause + 3*replyTimeout)); err != nil {
		return err
	}
	one := []push{{payload: newPayload(l.Size)}}
	for more := true; more; more = time.Now().Before(end) {
		key := rand.IntN(l.Keys)
		one[0].key = keyName(key)
		if err := p.push(one); err != nil {
			return err
		}
		p.acknowledged = append(p.acknowledged, key)
		time.Sleep(l.Pause)
	}
	return nil
}

// measure pushes for the configured time and returns what that cost.
func (l *keysLoad) measure(ctx context.Context, t *trial) (run KeysRun, err error) {
	for _, p := range l.publishers {
		p.replyTimes.Reset()
	}
	others, err1 := newMeter(&process{nodes: []Target{t.store.Target, {PID: os.Getpid()}}})
	server, err2 := newMeter(t.server)
	if err := errors.Join(err1, err2); err != nil {
		return run, err
	}
	t.store.meanDelay()
	pushes, err := l.push(ctx, l.Duration)
	if err != nil {
		return run, err
	}
	cost, err1 := server.read()
	costs, err2 := others.readEach()
	if err := errors.Join(err1, err2); err != nil {
		return run, err
	}
	replyTimes := newHistogram()
	for _, p := range l.publishers {
		replyTimes.Merge(p.replyTimes)
	}
	n := float64(pushes)
	return KeysRun{
		Subject:         t.subject.name(),
		PushesPerSecond: n / cost.Seconds,
		CPUPerPush:      cost.CPU / n,
		RedisCPUPerPush: costs[0].CPU / n,
		LoadCPUPerPush:  costs[1].CPU / n,
		AllocsPerPush:   cost.Allocs / n,
		RoundTrip:       float64(t.store.roundTrip.Microseconds()),
		Delay:           float64(t.store.meanDelay().Microseconds()),
		ReplyTime:       latencyOf(replyTimes),
	}, nil
}

// streams returns the streams that the acknowledged pushes must have left in Redis.
func (l *keysLoad) streams(s redisBacked) (all []stream) {
	messages := map[int]int{}
	for _, p := range l.publishers {
		for _, key := range p.acknowledged {
			messages[key]++
		}
	}
	for key, n := range messages {
		all = append(all, stream{name: s.streamOf(keyName(key)), messages: n})
	}
	return all
}
