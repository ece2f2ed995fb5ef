package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

const (
	parallelStreams    = 2 // streams that are written at the same time
	producersPerStream = 2
)

// streamLoad writes and reads Durable Streams. Each stream is created, written by several producers
// at once, and closed, while one reader of each kind follows it.
type streamLoad struct {
	r       *run
	client  *http.Client
	stop    context.CancelFunc
	running sync.WaitGroup // counts the writers and the readers

	mu      sync.Mutex
	streams []*streamLog
}

// streamLog records the requests to one stream, and what its readers have received.
type streamLog struct {
	index       int
	name        string
	contentType string

	// Each of the following fields and elements belongs to one goroutine until the load has
	// stopped.
	appends [producersPerStream][]*streamAppend
	closed  bool // a node has acknowledged the close
	readers []*streamReader
	final   *streamReader // has read the stream after the load

	// The following fields are set only with Config.LosesData.
	startedAt  time.Duration
	repairedAt []time.Duration // when a node has asked the producer for earlier appends
	refusal    *streamRefusal  // nil unless the writer has given up
}

// The content types of the streams. Each has its own encoding in reads.
const (
	jsonStream   = "application/json"
	textStream   = "text/plain"
	binaryStream = "application/octet-stream"
)

// startStreams starts the load. It begins new streams until the run's load has ended.
func (r *run) startStreams(ctx context.Context) *streamLoad {
	l := r.newStreamLoad()
	write := l.write
	if r.cfg.LosesData {
		write = l.writeAlone
	}
	ctx, l.stop = context.WithCancel(ctx)
	for range parallelStreams {
		l.running.Go(func() {
			for ctx.Err() == nil && !r.isSettling() {
				write(ctx, l.addStream())
			}
		})
	}
	return l
}

func (r *run) newStreamLoad() *streamLoad {
	l := &streamLoad{r: r, client: r.newClient()}
	l.client.Timeout = 0
	return l
}

// streamHeader adds the headers that every write needs to header, and returns it.
func (r *run) streamHeader(header http.Header, contentType string) http.Header {
	header.Set("Content-Type", contentType)
	if key := r.cfg.Topology.APIKey; key != "" {
		header.Set("Authorization", "Bearer "+key)
	}
	return header
}

func (l *streamLoad) addStream() *streamLog {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := len(l.streams)
	s := &streamLog{index: i, name: fmt.Sprintf("answer-%d", i), contentType: []string{jsonStream, textStream, binaryStream}[i%3]}
	l.streams = append(l.streams, s)
	return s
}

// settle waits until all streams are closed and their readers have reached the end, for at most
// Config.SettleTimeout. It then reads each stream once more.
func (l *streamLoad) settle(ctx context.Context) {
	timer := time.AfterFunc(l.r.cfg.SettleTimeout, l.stop)
	defer timer.Stop()
	l.running.Wait()
	ctx, cancel := context.WithTimeout(ctx, l.r.cfg.SettleTimeout)
	defer cancel()
	for _, s := range l.streams {
		s.final = l.newReader(s, catchUp)
		if s.closed {
			s.final.run(ctx)
		}
	}
	l.r.logf("%d streams have ended", len(l.streams))
}

// close stops the writers and the readers.
func (l *streamLoad) close() {
	l.stop()
	l.running.Wait()
	l.client.CloseIdleConnections()
}

// pause waits for a random time below limit, but only briefly after the load has ended.
func (l *streamLoad) pause(ctx context.Context, rng *rand.Rand, limit time.Duration) {
	if l.r.isSettling() {
		limit = min(limit, 20*time.Millisecond)
	}
	sleep.For(ctx, randomDuration(rng, limit))
}

func (l *streamLoad) randomNode(rng *rand.Rand) *Node {
	nodes := l.r.cfg.Topology.Nodes
	return nodes[rng.IntN(len(nodes))]
}

// isTemporary reports whether the protocol's clients repeat a request that got this status.
func isTemporary(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}
