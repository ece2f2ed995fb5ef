package channel

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// numBuckets is a power of two, large enough that publishers seldom contend for a lock.
const numBuckets = 256

// ErrSubscribers is returned by Subscribe if the key already has MaxSubscribersPerKey subscribers.
var ErrSubscribers = errors.New("max_subscribers_per_key reached")

// Config configures a hub. The limits are named after the corresponding settings.
type Config struct {
	Store store.Store // required; not closed by the hub
	// Instant means that Store never blocks, like the memory store. The pushing goroutine then
	// appends the message itself instead of waking an appender.
	Instant bool
	Node    string

	// Owns reports whether this node orders the messages of key. If Owns is nil, the node orders
	// all keys. Call Hub.Reown whenever the answers change. Owns is called often, with locks held.
	Owns func(key string) bool

	MaxKeyBytes          int           // default: message.MaxKeyBytes
	MaxMessageBytes      int           // default: 1 MiB
	MaxSubscribersPerKey int           // default: unlimited
	MaxPatterns          int           // distinct patterns with subscribers; default: 128
	StoreTimeout         time.Duration // default: 2 s

	Now func() time.Time // default: time.Now
	Log *slog.Logger     // default: no logging
}

func (cfg *Config) setDefaults() {
	setDefault(&cfg.MaxKeyBytes, message.MaxKeyBytes)
	setDefault(&cfg.MaxMessageBytes, 1<<20)
	setDefault(&cfg.MaxPatterns, 128)
	setDefault(&cfg.StoreTimeout, 2*time.Second)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
}

func setDefault[T int | time.Duration](v *T, to T) {
	if *v == 0 {
		*v = to
	}
}

// Hub contains all channels of a node. Its state is divided among its parts. A method of a part
// that calls other parts takes the hub as its first parameter.
type Hub struct {
	Stats Stats

	cfg Config // set by Open; never changes

	table    table        // finds and locks the channel of a key
	limits   limits       // rejects pushes and subscribers that exceed a setting
	clock    *idClock     // assigns message IDs
	emitter  emitter      // posts messages to subscribers
	loader   loader       // brings channels up to date with the store
	appender appender     // stores pushes
	reader   reader       // reads the store, mainly for clients that resume
	relays   relayTracker // handles keys that other nodes own
}

// Open returns a hub that uses cfg.Store. Stored pushes complete only while Run is running.
func Open(ctx context.Context, cfg Config) (*Hub, error) {
	cfg.setDefaults()
	h := &Hub{cfg: cfg}
	var err error
	if h.clock, err = newClock(ctx, cfg, &h.emitter.patterns); err != nil {
		return nil, err
	}
	var initial state
	if h.clock.epoch != nil {
		initial, h.clock.epoch.invalidateClaims = notClaimed, h.table.invalidateClaims
	}
	h.table.init(h.clock.floor.Load(), initial)
	h.SetLimits(cfg.MaxKeyBytes, cfg.MaxMessageBytes, cfg.MaxSubscribersPerKey)
	h.emitter.stats, h.emitter.patterns.maxPatterns = &h.Stats, cfg.MaxPatterns
	h.loader.init(&cfg)
	h.appender.queue.init()
	h.reader.init(&cfg)
	h.relays.nonOwnerWrites.init()
	return h, nil
}

// SetLimits changes the limits for keys, messages and subscribers while the hub runs. A
// maxSubscribersPerKey of 0 means no limit.
func (h *Hub) SetLimits(maxKeyBytes, maxMessageBytes, maxSubscribersPerKey int) {
	h.limits.maxKeyBytes.Store(int64(maxKeyBytes))
	h.limits.maxMessageBytes.Store(int64(maxMessageBytes))
	h.limits.maxSubscribers.Store(int64(maxSubscribersPerKey))
}

// Attach registers s and returns its ID. All sinks, at most MaxSinks, must be attached before the
// first call of Run, Subscribe or Publish.
func (h *Hub) Attach(s Sink) SinkID {
	if len(h.emitter.sinks) == MaxSinks {
		panic("channel: too many sinks")
	}
	h.emitter.sinks = append(h.emitter.sinks, s)
	return SinkID(len(h.emitter.sinks) - 1)
}

// Run stores pushes and renews the ID limit until ctx ends. It completes the stored pushes that are
// in progress before it returns.
func (h *Hub) Run(ctx context.Context) {
	var loaders, wg sync.WaitGroup
	loaders.Go(func() { h.loader.run(h) })
	h.appender.start(h)
	wg.Go(func() { h.clock.run(ctx) })
	<-ctx.Done()
	h.loader.queue.close()
	loaders.Wait()
	h.appender.stop()
	wg.Wait()
}

// Subscribe subscribes a connection of sink to key. It never waits for the store. The result
// barrier is the start ID: all messages with a higher ID will be posted to the sink. All other
// messages are already in the store, or were unstored.
//
// The result ref is the number that identifies the key when its messages are posted to the sink.
// For the sink's first subscriber of the key, ref is the argument spare. For later subscribers, it
// is the number already in use.
func (h *Hub) Subscribe(sink SinkID, key string, spare uint32) (c *Channel, ref uint32, startID int64, err error) {
	hash := h.table.hash(key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c = b.open(hash, key)
	if limit := h.limits.maxSubscribers.Load(); limit > 0 && int64(c.localSubscribers()) >= limit {
		return nil, 0, 0, ErrSubscribers
	}
	h.prepareListener(b, c)
	h.Stats.Subscribed.Add(1)
	if c.localSubscribers() == 0 {
		h.Stats.Created.Add(1)
	}
	return c, c.addListener(sink, spare), c.highWater, nil
}

// Unsubscribe undoes one Subscribe of sink. Messages that were posted earlier may still be in the
// sink's queue.
func (h *Hub) Unsubscribe(sink SinkID, c *Channel) {
	hash := h.table.hash(c.key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c.removeListener(sink)
	h.Stats.Unsubscribed.Add(1)
	if c.localSubscribers() == 0 {
		h.Stats.Deleted.Add(1)
	}
	b.releaseIfUnused(hash, c)
}

// Kick closes the connections that subscribe to key, and returns their number. If tags are given,
// it closes only connections whose token has one of them.
func (h *Hub) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	return h.closeSubscribers(ctx, key, func(sink Sink, c *Channel, ref uint32, closed chan<- int) bool {
		sink.Kick(c, ref, tags, closed)
		return true
	})
}

// closeSubscribers calls the function closes for each sink with subscribers of key, and returns the
// total number of connections that the sinks have closed. The function reports whether the sink
// will send its count on the Go channel that it is given. It is called with the bucket locked, and
// must not block.
func (h *Hub) closeSubscribers(ctx context.Context, key string, closeIn func(sink Sink, c *Channel, ref uint32, closed chan<- int) bool) (int, error) {
	hash := h.table.hash(key)
	b := h.table.bucketOf(hash)
	closed := make(chan int, MaxSinks)
	var touched SinkSet
	b.mu.Lock()
	if c := b.find(hash, key); c != nil {
		c.eachSlot(func(s slot) {
			if closeIn(h.emitter.sinks[s.sink], c, s.ref, closed) {
				touched.add(s.sink)
			}
		})
	}
	b.mu.Unlock()
	h.Flush(touched)
	sum := 0
	for range touched.len() {
		select {
		case n := <-closed:
			sum += n
		case <-ctx.Done():
			return sum, ctx.Err()
		}
	}
	return sum, nil
}
