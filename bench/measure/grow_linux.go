package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/wire/resp"
)

const (
	growPublishers = 8
	growBatch      = 64     // pushes per write
	growDeleted    = 16_000 // keys in one DEL
	// maximum wait for the node to become idle, in multiples of GrowConfig.During
	growSettle = 6
)

// Grow fills the store of a node in steps and measures whether operations become slower as the
// store grows. If messages are missing after the node was killed and restarted, Grow returns the
// report with an error that wraps ErrFailed.
func Grow(ctx context.Context, cfg GrowConfig) (report *GrowReport, err error) {
	dir, err := os.MkdirTemp("", "gopush-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	g := &growRun{GrowConfig: cfg, dir: dir}
	if err := g.start(ctx); err != nil {
		return nil, err
	}
	defer func() { g.node.stop() }()
	report = &GrowReport{PerKey: cfg.PerKey, Size: cfg.Size}
	for _, keys := range cfg.Keys {
		step, err := g.step(ctx, keys)
		if err != nil {
			return nil, fmt.Errorf("with %d keys: %w", keys, errors.Join(context.Cause(ctx), err))
		}
		report.Steps = append(report.Steps, step)
		if step.Lost > 0 {
			return report, fmt.Errorf("%w: %d lost", ErrFailed, step.Lost)
		}
	}
	return report, nil
}

// growRun is a node whose store grows.
type growRun struct {
	GrowConfig
	dir  string
	node *process
	keys int // number of keys filled so far
}

// start starts the node. If that fails, g.node still refers to the previous process, so that the
// caller can safely call g.node.stop.
func (g *growRun) start(ctx context.Context) error {
	const free = "127.0.0.1:0"
	node, err := start(ctx, "ops", g.Binary, "serve", "--public", free, "--admin", free, "--ops", free,
		// The limit per key is high, so that it removes no messages whose expiry is measured.
		"--data", filepath.Join(g.dir, "data"), "--log-level", "warn", "--store-timeout", "1m", "--max-stored-per-key", "1000000")
	if err != nil {
		return err
	}
	g.node = node
	return nil
}

// step fills the store up to the given number of keys, and then takes all measurements.
func (g *growRun) step(ctx context.Context, keys int) (step GrowStep, err error) {
	step.Keys = keys
	for _, part := range []struct {
		name    string
		measure func(context.Context, *GrowStep) error
	}{
		{"filling", g.fill},
		{"idle", g.measureIdle},
		{"reading", g.measureRead},
		{"deleting", g.measureDelete},
		{"messages that expire", g.measureExpiry},
		{"large messages", g.measureLargeMessages},
		{"restarting", g.measureRestart},
	} {
		g.progress(fmt.Sprintf("%d keys: %s", keys, part.name))
		if err := part.measure(ctx, &step); err != nil {
			return step, fmt.Errorf("%s: %w", part.name, err)
		}
		if err := ctx.Err(); err != nil {
			return step, err
		}
	}
	return step, nil
}

func growKey(i int) string { return fmt.Sprintf("user%07d", i) }

// connect connects a publisher that is closed when ctx ends.
func (g *growRun) connect(ctx context.Context, b publisherCodec) (*publisher, error) {
	p, err := newPublisher(g.node.Admin, b, growBatch)
	if err == nil {
		context.AfterFunc(ctx, p.close)
	}
	return p, err
}

// pushAll pushes to each of the keys name(first) to name(end-1), using several publishers. The
// parameter "times" is the number of messages per key.
func (g *growRun) pushAll(ctx context.Context, b func() publisherCodec, name func(int) string, first, end, times int) error {
	return runTogether(ctx, growPublishers, func(ctx context.Context, i int) error {
		return g.pushTo(ctx, b(), name, first+(end-first)*i/growPublishers, first+(end-first)*(i+1)/growPublishers, times)
	})
}

// pushTo is like pushAll, but uses a single publisher, which fills one batch of keys after the
// other.
func (g *growRun) pushTo(ctx context.Context, b publisherCodec, name func(int) string, first, end, times int) error {
	p, err := g.connect(ctx, b)
	if err != nil {
		return err
	}
	defer p.close()
	random := rand.NewChaCha8([32]byte{byte(first)})
	for ; first < end; first += growBatch {
		var batch []push
		for key := first; key < min(first+growBatch, end); key++ {
			batch = append(batch, push{name(key), newPayload(g.Size)})
		}
		for range times {
			for i := range batch {
				randomize(batch[i].payload, random)
			}
			if err := p.push(batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// randomize puts random letters into a payload, so that a store cannot compress it to nothing.
func randomize(payload []byte, random *rand.ChaCha8) {
	letters := payload[paddingOffset : len(payload)-1]
	random.Read(letters)
	for i, b := range letters {
		letters[i] = 'a' + b&15
	}
}

func newStreamWriter() publisherCodec { return streamWriter{} }

func (g *growRun) fill(ctx context.Context, step *GrowStep) error {
	start := time.Now()
	if err := g.pushAll(ctx, newStreamWriter, growKey, g.keys, step.Keys, g.PerKey); err != nil {
		return err
	}
	step.PushesPerSecond = float64((step.Keys-g.keys)*g.PerKey) / time.Since(start).Seconds()
	g.keys = step.Keys
	return nil
}

// measureIdle waits until the node has finished the background work caused by the load, and then
// measures the resource use of the idle node.
func (g *growRun) measureIdle(ctx context.Context, step *GrowStep) error {
	const busy = 2 // CPU use, in percent of a core, above which the node is not yet idle
	for start, used := time.Now(), 100.0; used > busy && time.Since(start) < growSettle*g.During; {
		var err error
		if used, err = g.cpuPercent(ctx, g.During/10); err != nil {
			return err
		}
	}
	var err error
	if step.Idle, err = g.cpuPercent(ctx, g.During); err != nil {
		return err
	}
	rss, err := g.node.rss()
	step.RSS, step.Disk = float64(rss), float64(sizeOfFiles(g.dir))
	return err
}

// cpuPercent returns how much of a core the node uses, in percent.
func (g *growRun) cpuPercent(ctx context.Context, during time.Duration) (percent float64, err error) {
	before, err := g.node.cpu()
	if err != nil {
		return 0, err
	}
	start := time.Now()
	if err := sleep.For(ctx, during); err != nil {
		return 0, err
	}
	after, err := g.node.cpu()
	return 100 * float64(after.since(before)) / float64(time.Since(start)), err
}

func sizeOfFiles(dir string) (sum int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // Ignore files that the node has removed meanwhile.
	})
	return sum
}

// measureRead reads the last messages of random keys.
func (g *growRun) measureRead(ctx context.Context, step *GrowStep) error {
	p, err := g.connect(ctx, streamWriter{})
	if err != nil {
		return err
	}
	defer p.close()
	took := newHistogram()
	for range 1000 {
		start := time.Now()
		err := p.call(streamWriter{}.appendPageRequest(nil, growKey(rand.IntN(g.keys)), 0, g.PerKey), func(buf []byte) (int, error) {
			messages, n, err := streamWriter{}.parsePage(buf)
			if n > 0 && len(messages) != g.PerKey {
				err = fmt.Errorf("%w: a key has %d messages, want %d", ErrFailed, len(messages), g.PerKey)
			}
			return n, err
		})
		if err != nil {
			return err
		}
		recordDuration(took, time.Since(start))
	}
	step.Read = latencyOf(took)
	step.Count, err = p.timeCommand(appendCommand(nil, 1, "DBSIZE"), g.keys)
	return err
}

// timeCommand returns how many milliseconds a command takes. It returns an error unless the reply
// is an integer >= want.
func (p *publisher) timeCommand(command []byte, want int) (ms float64, err error) {
	start := time.Now()
	err = p.call(command, func(buf []byte) (int, error) {
		got, n, err := streamWriter{}.parseCount(buf)
		if n > 0 && got < want {
			err = fmt.Errorf("%w: the answer to %.40q is %d, want at least %d", ErrFailed, command, got, want)
		}
		return n, err
	})
	return milliseconds(start), err
}

func milliseconds(since time.Time) float64 {
	return float64(time.Since(since)) / float64(time.Millisecond)
}

// measureDelete adds about half as many keys as already exist and deletes them. It then measures a
// SCAN for the first remaining keys.
func (g *growRun) measureDelete(ctx context.Context, step *GrowStep) error {
	// These names sort before all other keys.
	name := func(i int) string { return fmt.Sprintf("former%07d", i) }
	deleted := max(g.keys/2/growDeleted, 1) * growDeleted
	if err := g.pushAll(ctx, newStreamWriter, name, 0, deleted, 1); err != nil {
		return err
	}
	p, err := g.connect(ctx, streamWriter{})
	if err != nil {
		return err
	}
	defer p.close()
	for first := 0; first < deleted; first += growDeleted {
		command := appendCommand(nil, 1+growDeleted, "DEL")
		for i := range growDeleted {
			command = resp.AppendBulk(command, name(first+i))
		}
		took, err := p.timeCommand(command, growDeleted)
		if err != nil {
			return err
		}
		step.Delete = max(step.Delete, took)
	}
	start := time.Now()
	err = p.call(appendCommand(nil, 4, "SCAN", "0", "COUNT", "10"), parseScanReply)
	step.Scan = milliseconds(start)
	return err
}

// parseScanReply parses the reply to SCAN.
func parseScanReply(buf []byte) (int, error) {
	r := replyParser{buf: buf}
	r.array(2)
	r.bulk()
	for range r.header('*') {
		r.bulk()
	}
	return r.result()
}

// measureExpiry pushes messages with a lifetime of two seconds to 1,000 keys, as fast as possible.
// One second after the last message has expired, it counts the remaining messages.
func (g *growRun) measureExpiry(ctx context.Context, step *GrowStep) error {
	const keys = 1000
	name := func(i int) string { return fmt.Sprintf("short%04d", i) }
	short := func() publisherCodec { return &httpPublisher{host: g.node.Admin, expire: "2"} }
	for start := time.Now(); time.Since(start) < g.During; {
		if err := g.pushAll(ctx, short, name, 0, keys, 20); err != nil {
			return err
		}
	}
	if err := sleep.For(ctx, 3*time.Second); err != nil {
		return err
	}
	left, err := g.countMessages(name, keys)
	step.Expired = float64(left)
	return err
}

// countMessages returns the total number of messages in the keys name(0) to name(keys-1).
func (g *growRun) countMessages(name func(int) string, keys int) (int, error) {
	streams := make([]stream, keys)
	for i := range streams {
		streams[i].name = name(i)
	}
	tally, err := countStreams(g.node.Admin, streams)
	return tally.Received, err
}

// measureLargeMessages measures consecutive small pushes while another publisher continuously
// stores 1 MiB messages.
func (g *growRun) measureLargeMessages(ctx context.Context, step *GrowStep) error {
	ctx, cancel := context.WithTimeout(ctx, g.During)
	defer cancel()
	var storing sync.WaitGroup
	var largeErr error
	storing.Go(func() { largeErr = g.pushLarge(ctx) })
	defer storing.Wait()
	p, err := g.connect(context.WithoutCancel(ctx), streamWriter{})
	if err != nil {
		return err
	}
	defer p.close()
	for payload := newPayload(g.Size); ctx.Err() == nil; {
		if err := p.push([]push{{"small", payload}}); err != nil {
			return err
		}
	}
	step.Small = latencyOf(p.replyTimes)
	storing.Wait()
	return largeErr
}

func (g *growRun) pushLarge(ctx context.Context) error {
	p, err := g.connect(context.WithoutCancel(ctx), streamWriter{})
	if err != nil {
		return err
	}
	defer p.close()
	payload := make([]byte, 1<<20)
	random := rand.NewChaCha8([32]byte{})
	for i := 0; ctx.Err() == nil; i++ {
		// The other half stays zero, so that the store can compress it.
		random.Read(payload[:len(payload)/2])
		if err := p.push([]push{{fmt.Sprint("large", i%10), payload}}); err != nil {
			return err
		}
	}
	return nil
}

// measureRestart kills the node, starts it again, and counts the messages of all keys.
func (g *growRun) measureRestart(ctx context.Context, step *GrowStep) error {
	if err := syscall.Kill(g.node.PID, syscall.SIGKILL); err != nil {
		return err
	}
	g.node.stop()
	start := time.Now()
	if err := g.start(ctx); err != nil {
		return err
	}
	step.Restart = milliseconds(start)
	found, err := g.countMessages(growKey, g.keys)
	step.Lost = g.keys*g.PerKey - found
	return err
}
