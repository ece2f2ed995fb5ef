package measure

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

func keyName(number int) string { return "user-" + strconv.Itoa(number) }

// keyCounts counts messages per key. The keys are numbered, and element i belongs to keyName(i).
type keyCounts []atomic.Int32

func (c keyCounts) total() (sum int) {
	for key := range c {
		sum += int(c[key].Load())
	}
	return sum
}

// streams returns the keys that have messages.
func (c keyCounts) streams() (all []stream) {
	for key := range c {
		if n := c[key].Load(); n > 0 {
			all = append(all, stream{name: keyName(key), messages: int(n)})
		}
	}
	return all
}

// writer is a connection that stores messages, through a server's API or with SQL.
type writer interface {
	// store returns when all messages are acknowledged, or when ctx ends.
	store(ctx context.Context, batch []push) error
	close()
}

// store implements writer.
func (p *publisher) store(ctx context.Context, batch []push) error {
	defer context.AfterFunc(ctx, p.close)()
	return p.push(batch)
}

// connectWriter returns a function that connects a publisher to the server. The messages have a
// lifetime of expire seconds, and a request has at most batch messages.
func (t *trial) connectWriter(expire, batch int) func(context.Context) (writer, error) {
	return func(context.Context) (writer, error) {
		at := &t.server.Target
		return newPublisher(at.Admin, t.subject.publisherCodec(at, expire), batch)
	}
}

// keysLoad writes messages to random keys over several connections. Each connection has one batch
// in flight. A load and its baseline differ only in their writers.
type keysLoad struct {
	name         string
	connect      func(context.Context) (writer, error)
	acknowledged keyCounts // has an element for each key that the load may choose
	inFlight     int       // number of messages in flight
	batch        int       // messages per write
	size         int       // payload size in bytes
	pause        time.Duration
}

// keysWriter is one connection of a keysLoad.
type keysWriter struct {
	writer
	batch      []push
	keys       []int // number of the key of each message in batch
	written    int
	replyTimes *hdrhistogram.Histogram
}

// open connects the writers of the load. The caller must pass them to closeWriters.
func (l *keysLoad) open(ctx context.Context) (all []*keysWriter, err error) {
	for left := l.inFlight; left > 0; left -= l.batch {
		conn, err := l.connect(ctx)
		if err != nil {
			closeWriters(all)
			return nil, err
		}
		w := &keysWriter{writer: conn, keys: make([]int, min(left, l.batch)), replyTimes: newHistogram()}
		for range w.keys {
			w.batch = append(w.batch, push{payload: newPayload(l.size)})
		}
		all = append(all, w)
	}
	return all, nil
}

func closeWriters(all []*keysWriter) {
	for _, w := range all {
		w.close()
	}
}

// write writes one message to each of the first n keys in w.keys, and counts the messages.
func (l *keysLoad) write(ctx context.Context, w *keysWriter, n int) error {
	for i, key := range w.keys[:n] {
		w.batch[i].key = keyName(key)
	}
	start := time.Now()
	if err := w.store(ctx, w.batch[:n]); err != nil {
		return err
	}
	recordDuration(w.replyTimes, time.Since(start))
	w.written += n
	for _, key := range w.keys[:n] {
		l.acknowledged[key].Add(1)
	}
	return nil
}

// writeFor lets all writers write for d, at least once each, and waits for the last reply. A write
// that fails or is not answered is an error.
func (l *keysLoad) writeFor(ctx context.Context, all []*keysWriter, d time.Duration) error {
	end := time.Now().Add(d)
	ctx, cancel := context.WithDeadlineCause(ctx, end.Add(l.pause+time.Minute), errors.New("a write was not answered"))
	defer cancel()
	return runTogether(ctx, len(all), func(ctx context.Context, i int) error {
		w := all[i]
		w.written = 0
		w.replyTimes.Reset()
		for more := true; more; more = time.Now().Before(end) {
			for i := range w.keys {
				w.keys[i] = rand.IntN(len(l.acknowledged))
			}
			if err := l.write(ctx, w, len(w.keys)); err != nil {
				return err
			}
			time.Sleep(l.pause)
		}
		return nil
	})
}

// measure writes for the duration warmUp without measuring, and then for the duration d. It returns
// the throughput and the resource use during d.
func (l *keysLoad) measure(ctx context.Context, t *trial, warmUp, d time.Duration) (run KeysRun, err error) {
	all, err := l.open(ctx)
	if err != nil {
		return run, err
	}
	defer closeWriters(all)
	if err := l.writeFor(ctx, all, warmUp); err != nil {
		return run, fmt.Errorf("%s: warm up: %w", l.name, err)
	}
	t.store.meanDelay()
	used, err := t.measureUsage(func() error { return l.writeFor(ctx, all, d) })
	if err != nil {
		return run, fmt.Errorf("%s: %w", l.name, err)
	}
	n, replyTimes := 0.0, newHistogram()
	for _, w := range all {
		n += float64(w.written)
		replyTimes.Merge(w.replyTimes)
	}
	run = KeysRun{
		Subject:            l.name,
		PushesPerSecond:    n / used.server.Seconds,
		CPUPerPush:         used.server.CPU / n,
		RedisCPUPerPush:    used.redis / n,
		PostgresCPUPerPush: used.postgres / n,
		LoadCPUPerPush:     used.load / n,
		AllocsPerPush:      used.server.Allocs / n,
		Delay:              float64(t.store.meanDelay().Microseconds()),
		ReplyTime:          latencyOf(replyTimes),
	}
	if t.store != nil {
		run.RoundTrip = float64(t.store.roundTrip.Microseconds())
	}
	return run, nil
}

// usage holds the resources that the processes of a trial have used. CPU times are in microseconds.
type usage struct {
	server          Cost
	redis, postgres float64
	load            float64 // CPU time of this process, which runs the clients and the delay proxy
}

// measureUsage returns what the processes of the trial use while work runs.
func (t *trial) measureUsage(work func() error) (used usage, err error) {
	targets := []Target{{PID: os.Getpid()}}
	if t.store != nil {
		targets = append(targets, t.store.Target)
	}
	others, err1 := newMeter(&process{nodes: targets})
	server, err2 := newMeter(t.server)
	if err := errors.Join(err1, err2); err != nil {
		return used, err
	}
	if err := work(); err != nil {
		return used, err
	}
	used.server, err1 = server.read()
	costs, err2 := others.readEach()
	if err := errors.Join(err1, err2); err != nil {
		return used, err
	}
	used.load = costs[0].CPU
	switch {
	case t.store == nil:
	case t.store.database != nil:
		used.postgres = costs[1].CPU
	default:
		used.redis = costs[1].CPU
	}
	return used, nil
}
