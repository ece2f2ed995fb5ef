package gateway

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/gateway/tlsconn"
)

// handshakeCrowd simulates the clients of a handshakeQueue.
type handshakeCrowd struct {
	queue            handshakeQueue
	clients          sync.WaitGroup
	started, evicted atomic.Int64
	answerTime       time.Duration // how long the node takes for its first answer
}

// withHandshakeCrowd runs a test in simulated time, and checks that the queue is empty afterwards.
func withHandshakeCrowd(t *testing.T, limit int, test func(*testing.T, *handshakeCrowd)) {
	synctest.Test(t, func(t *testing.T) {
		memory := &memoryBudget{limits: new(atomic.Pointer[Limits]), loops: new(loopSet)}
		memory.limits.Store(new(Limits))
		c := &handshakeCrowd{queue: handshakeQueue{limit: limit, memory: memory, maxUnanswered: 16}}
		test(t, c)
		c.clients.Wait()
		time.Sleep(time.Second)
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		if n := c.queue.unanswered; n != 0 {
			t.Errorf("%d handshakes are unanswered at the end", n)
		}
		if q := &c.queue; q.active.Len() > 0 || q.waiting.Len() > 0 || q.isPolling {
			t.Errorf("at the end: %d active, %d waiting, polling: %v", q.active.Len(), q.waiting.Len(), q.isPolling)
		}
	})
}

// connect performs a handshake that takes the given time, and returns how long it had to wait.
func (c *handshakeCrowd) connect(address int, takes time.Duration) (waited time.Duration) {
	began, started, evicted := time.Now(), make(chan struct{}), make(chan struct{})
	ticket := &handshakeTicket{
		from:  fair.Address{byte(address), byte(address >> 8)},
		start: func() { close(started) },
		evict: func() { close(evicted) },
	}
	if !c.queue.Enter(ticket) {
		<-started
	}
	defer c.queue.Leave(ticket)
	c.started.Add(1)
	waited = time.Since(began)
	time.Sleep(c.answerTime)
	c.queue.MarkAnswered(ticket)
	select {
	case <-evicted:
		c.evicted.Add(1)
	case <-time.After(takes):
	}
	return waited
}

// arrive starts many handshakes at once.
func (c *handshakeCrowd) arrive(clients, addresses int, takes time.Duration) {
	for i := range clients {
		c.clients.Go(func() { c.connect(i%addresses, takes) })
	}
	synctest.Wait()
}

func TestYoungHandshakesKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	for addresses, want := range map[int]int64{1: 48, 3: 48, 500: 64} {
		withHandshakeCrowd(t, 64, func(t *testing.T, c *handshakeCrowd) {
			c.arrive(2000, addresses, 2*time.Second)
			if got := c.started.Load(); got != want {
				t.Errorf("%d addresses started %d handshakes at once, want %d", addresses, got, want)
			}
			c.clients.Wait()
			if got := c.evicted.Load(); got > 0 {
				t.Errorf("%d addresses lost %d handshakes, want none", addresses, got)
			}
		})
	}
}

func TestWaitBehindStalledHandshakesIsBounded(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		stalled, addresses, from int
		want                     time.Duration
	}{
		"another address":  {1000, 1, 9999, 0},
		"the same address": {64, 1, 0, minHandshakeGrace},
		"a full reserve":   {100, 100, 9999, minHandshakeGrace},
		"a long queue":     {2560, 2560, 9999, 2560 / 64 * minHandshakeGrace},
	} {
		withHandshakeCrowd(t, 64, func(t *testing.T, c *handshakeCrowd) {
			c.arrive(tt.stalled, tt.addresses, time.Hour)
			if got := c.connect(tt.from, 0); got > tt.want {
				t.Errorf("%s: a client waited for %v, want at most %v", name, got, tt.want)
			}
			if got, want := c.queue.HasEvictedRecently(), tt.want > 0; got != want {
				t.Errorf("%s: HasEvictedRecently() = %v, want %v", name, got, want)
			}
		})
	}
}

func TestSlowNodeStartsFewHandshakesAndEvictsNone(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int64{8: 8, 64: 16} {
		withHandshakeCrowd(t, limit, func(t *testing.T, c *handshakeCrowd) {
			failed := new(handshakeTicket)
			c.queue.Enter(failed)
			c.queue.Leave(failed)
			c.answerTime = 2 * minHandshakeGrace
			c.arrive(40, 40, time.Second)
			if got := c.started.Load(); got != want {
				t.Errorf("%d handshakes started in %d places, want %d", got, limit, want)
			}
			c.clients.Wait()
			if got := c.evicted.Load(); got > 0 {
				t.Errorf("%d handshakes were evicted from %d places, want none", got, limit)
			}
		})
	}
}

func TestHandshakesKeepWithinTheMemoryBudget(t *testing.T) {
	t.Parallel()
	withHandshakeCrowd(t, maxHandshakes, func(t *testing.T, c *handshakeCrowd) {
		c.queue.memory.limits.Store(&Limits{MaxMemory: 160 * tlsconn.HandshakeSize})
		c.queue.memory.UnsentBytes.Store(130 * tlsconn.HandshakeSize)
		c.arrive(100, 100, 2*time.Second)
		if got := c.started.Load(); got != 10 {
			t.Errorf("%d handshakes started while memory was short, want 10", got)
		}
		c.queue.memory.UnsentBytes.Store(0)
		time.Sleep(time.Second)
		if got := c.started.Load(); got != 40 {
			t.Errorf("%d handshakes started once memory was free, want 40", got)
		}
	})
}

func TestClientsThatLeaveTheHandshakeQueueAreForgotten(t *testing.T) {
	t.Parallel()
	withHandshakeCrowd(t, 1, func(t *testing.T, c *handshakeCrowd) {
		c.arrive(5, 5, time.Second)
		for range 1002 {
			ticket := &handshakeTicket{start: func() { t.Error("a handshake started after its client had left") }}
			c.queue.Enter(ticket)
			c.queue.Leave(ticket)
		}
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		if got := c.queue.waiting.Len(); got != 4 {
			t.Errorf("the queue holds %d tickets for 4 clients", got)
		}
	})
}

func TestBackendsDoNotQueueBehindClients(t *testing.T) {
	t.Parallel()
	g := newGateway(Config{MaxHandshakes: 1})
	backend, client := fair.Address{1}, fair.Address{2}
	g.limiter.AddBackend(backend, time.Now().Add(time.Hour))
	enter := func(kind Kind, from fair.Address) bool {
		return g.tls.QueueFor(kind, from).Enter(&handshakeTicket{from: from, start: func() {}, evict: func() {}})
	}
	if !enter(Public, client) || !enter(Public, backend) || !enter(Admin, client) {
		t.Error("a client, a backend and an operator cannot have one handshake each")
	}
}

// At 32 kbit/s, a chain of certificates takes seconds. Closing such a client gains nothing while
// the other places keep the queue moving.
func TestSlowHandshakeOutlastsStormOfFastOnes(t *testing.T) {
	t.Parallel()
	for _, addresses := range []int{1, 1000} {
		withHandshakeCrowd(t, 16, func(t *testing.T, c *handshakeCrowd) {
			c.arrive(1, 1, 4*time.Second)
			c.arrive(1000, addresses, 100*time.Millisecond)
			c.clients.Wait()
			if got := c.evicted.Load(); got > 0 {
				t.Errorf("%d addresses lost %d handshakes, want none", addresses, got)
			}
		})
	}
}

// attempt waits for a place, and reports whether the node has answered within the given time.
func (c *handshakeCrowd) attempt(address int, patience time.Duration) bool {
	began, started := time.Now(), make(chan struct{})
	ticket := &handshakeTicket{from: fair.Address{byte(address), byte(address >> 8)}, start: func() { close(started) }}
	if c.queue.Enter(ticket) {
		close(started)
	}
	defer c.queue.Leave(ticket)

	select {
	case <-started:
		time.Sleep(c.answerTime)
	case <-time.After(patience):
	}
	return time.Since(began) < patience
}

// The node can answer 16 clients a second. For a minute, 50 arrive in each second, and give up
// after five seconds.
func TestOverloadedHandshakeQueueKeepsServing(t *testing.T) {
	t.Parallel()
	const clients, capacity = 3000, 16 * 60
	for _, addresses := range []int{1, 30, clients} {
		withHandshakeCrowd(t, maxHandshakes, func(t *testing.T, c *handshakeCrowd) {
			c.answerTime = time.Second
			var served atomic.Int64
			for i := range clients {
				time.Sleep(time.Minute / clients)
				c.clients.Go(func() {
					isPatient := i%500 == 0
					switch {
					case isPatient && !c.attempt(i%addresses, 30*time.Second):
						t.Errorf("with %d addresses, a patient client was not served", addresses)
					case !isPatient && c.attempt(i%addresses, 5*time.Second):
						served.Add(1)
					}
				})
			}

			c.clients.Wait()
			if got := served.Load(); got < capacity*2/3 {
				t.Errorf("with %d addresses, %d clients were served in time, want two thirds of %d", addresses, got, capacity)
			}
		})
	}
}

// Alone, 160 clients need ten seconds. An address that keeps connecting always has the newest
// handshake, but must not take their turns.
func TestBusyAddressDoesNotPassWaitingHandshakes(t *testing.T) {
	t.Parallel()
	withHandshakeCrowd(t, maxHandshakes, func(t *testing.T, c *handshakeCrowd) {
		c.answerTime = time.Second
		for i := range 160 {
			c.clients.Go(func() {
				if !c.attempt(1+i, 13*time.Second) {
					t.Errorf("client %d was not served in time", i)
				}
			})
		}
		for range 500 {
			time.Sleep(30 * time.Millisecond)
			c.clients.Go(func() { c.attempt(0, 5*time.Second) })
		}
	})
}
