package measure

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Durable measures servers of Durable Streams under one load. The report is also returned if the
// error wraps ErrFailed.
func Durable(ctx context.Context, cfg DurableConfig) (*FigureReport, error) {
	title, measure := cfg.describe()
	report := &FigureReport{Title: title + "; store of gopush: " + cfg.Store.label()}
	for i := range max(1, cfg.Runs) {
		for _, name := range cfg.Subjects {
			cfg.progress(fmt.Sprintf("%s, run %d of %d", name, i+1, max(1, cfg.Runs)))
			run, err := cfg.run(ctx, name, measure)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			report.Runs = append(report.Runs, run)
			report.Tally.add(run.Tally)
		}
	}
	return report, report.Tally.Err()
}

// A durableMeasure makes one run against a new server.
type durableMeasure func(context.Context, *durableServer) (FigureRun, error)

// describe returns the title of the load and the function that measures it.
func (cfg *DurableConfig) describe() (title string, measure durableMeasure) {
	if cfg.Load == ReadClosed {
		return fmt.Sprintf("reading closed streams of %d and of %d chunks from the start", cfg.Chunks, 10*cfg.Chunks), cfg.measureReads
	}
	return fmt.Sprintf("appends of %d bytes to %d streams, each with a live reader", chunkSize, cfg.Streams), cfg.measureWriters
}

func (cfg *DurableConfig) run(ctx context.Context, name string, measure durableMeasure) (run FigureRun, err error) {
	s, err := cfg.startServer(ctx, name)
	if err != nil {
		return run, err
	}
	defer s.finish(ctx, &err)
	run, err = measure(ctx, s)
	run.Subject = name
	return run, err
}

// measureWriters measures the load Appends. A run ends when the last chunk has arrived.
func (cfg *DurableConfig) measureWriters(ctx context.Context, s *durableServer) (run FigureRun, err error) {
	readers, err := s.newLiveReaders(ctx, cfg.Streams)
	if err != nil {
		return run, err
	}
	defer readers.close()
	if err := readers.connect(); err != nil {
		return run, err
	}
	w := &durableWriters{readers: readers, sent: make([]int64, cfg.Streams), conns: make([]*httpConn, cfg.Streams)}
	if _, err := w.measure(cfg.Duration / 5); err != nil {
		return run, err
	}
	readers.resetLatency()
	before := sumOf(w.sent)
	cost, err := w.measure(cfg.Duration)
	if err != nil {
		return run, err
	}
	run.Tally = readers.finish(w.sent)
	appends, latency := float64(sumOf(w.sent)-before), latencyOf(readers.latency)
	run.Figures = figures{
		{"appends_per_s", "appends/s", "%.0f", appends / cost.Seconds},
		{"cpu_us_per_append", "CPU µs/append", "%.1f", divide(cost.CPU, appends)},
		{"allocs_per_append", "allocations", "%.1f", divide(cost.Allocs, appends)},
		{"latency_p50_ms", "latency p50 ms", "%.1f", latency.P50 / 1000},
		{"latency_p99_ms", "p99", "%.1f", latency.P99 / 1000},
	}
	return run, nil
}

// durableWriters has one writer for each stream.
type durableWriters struct {
	readers *liveReaders
	conns   []*httpConn
	sent    []int64 // acknowledged chunks, by stream
}

// measure returns what writeFor costs the server. The writers get new connections first, because
// a server may close connections that have been idle.
func (w *durableWriters) measure(d time.Duration) (cost Cost, err error) {
	server := w.readers.server.server
	for i := range w.conns {
		if w.conns[i], err = dialHTTPConn(w.readers.ctx, server.Admin); err != nil {
			return cost, err
		}
		defer w.conns[i].close()
	}
	return measureCost(server, func() error { return w.writeFor(d) })
}

// writeFor lets all writers append for the given time, and waits until the chunks have arrived.
func (w *durableWriters) writeFor(d time.Duration) error {
	end := w.readers.clock.now() + d
	err := runTogether(w.readers.ctx, len(w.conns), func(ctx context.Context, stream int) error {
		return w.write(ctx, stream, end)
	})
	if err != nil {
		return err
	}
	return w.readers.await(w.sent)
}

// write appends to one stream until the clock has reached end.
func (w *durableWriters) write(ctx context.Context, stream int, end time.Duration) error {
	clock, path := w.readers.clock, w.readers.server.appendPath(stream)
	for ctx.Err() == nil && clock.now() < end {
		chunk := newChunk(stream, w.sent[stream]+1, clock.now())
		if err := w.conns[stream].write(http.MethodPost, path, "", chunk[:]); err != nil {
			return err
		}
		w.sent[stream]++
	}
	return nil
}

// measureReads measures the load ReadClosed.
func (cfg *DurableConfig) measureReads(ctx context.Context, s *durableServer) (run FigureRun, err error) {
	lengths := []int{cfg.Chunks, 10 * cfg.Chunks}
	if err := s.create(ctx, len(lengths)); err != nil {
		return run, err
	}
	if err := s.writeEach(ctx, len(lengths), func(c *httpConn, i int) error { return s.fill(c, i, lengths[i]) }); err != nil {
		return run, err
	}
	var medians []float64
	for i, key := range []string{"short", "long"} {
		times, err := s.timeReads(ctx, i, lengths[i], &run.Tally)
		if err != nil {
			return run, err
		}
		medians = append(medians, median(times))
		run.Figures = append(run.Figures,
			figure{key + "_ms", fmt.Sprintf("%d chunks ms", lengths[i]), "%.2f", medians[i]},
			figure{key + "_first_ms", "first read", "%.2f", times[0]})
	}
	run.Figures = append(run.Figures, figure{"ratio", "ratio", "%.1f", divide(medians[1], medians[0])})
	return run, nil
}

// fill appends chunks to a stream, and closes it.
func (s *durableServer) fill(c *httpConn, stream, chunks int) error {
	for seq := range int64(chunks) {
		chunk := newChunk(stream, seq+1, 0)
		if err := c.write(http.MethodPost, s.appendPath(stream), "", chunk[:]); err != nil {
			return err
		}
	}
	if s.cannotClose {
		return nil
	}
	return c.write(http.MethodPost, s.appendPath(stream), "Stream-Closed: true\r\n", nil)
}

// timeReads reads a stream several times, counts its chunks each time, and returns the milliseconds
// that each read took.
func (s *durableServer) timeReads(ctx context.Context, stream, chunks int, tally *Tally) (times []float64, err error) {
	const reads = 9
	c, err := dialHTTPConn(ctx, s.server.Public)
	if err != nil {
		return nil, err
	}
	defer c.close()
	for range reads {
		start := time.Now()
		text, err := s.readFromStart(c, stream)
		if err != nil {
			return nil, err
		}
		times = append(times, time.Since(start).Seconds()*1000)
		var tracker sequenceTracker
		if err := visitChunks(text, stream, func(m receivedMessage) { tracker.record(m, tally) }); err != nil {
			return nil, err
		}
		tracker.countLost(int64(chunks), tally)
	}
	return times, nil
}
