package bench

import (
	"context"
	"time"
)

// verb is the action that an order requests.
type verb uint8

const (
	// open up to Connections, at most Rate per second; done when all are subscribed
	grow     verb = iota
	leave         // close all connections
	comeBack      // reopen closed connections and resume; done when all are subscribed
	churn         // from now on, disconnect Rate connections per second, each for the time Away
	forget        // close all connections and clear their positions
	tare          // reset the statistics to start the measurement
	end           // count lost messages and report the outcome
)

// order is a command from the crowd to a worker. It may be sent through a pipe.
type order struct {
	Number      int // 1, 2, 3, …
	Do          verb
	Connections int     // for this worker alone
	Rate        float64 // for this worker alone
	Away        time.Duration
	Last        []int64 // number of messages pushed to each key
}

// report is the state of a worker, which it sends to the crowd after changes.
type report struct {
	Done       int // number of the last completed order
	Subscribed int // subscribed connections
	Arrived    int // deliveries to all connections, without duplicates
	Through    int // messages that have reached all their subscribers
	Moves      int // reconnects after a server closed or refused a connection
	Err        string
	Outcome    *snapshot // result of the order end
}

// tellEvery is the interval at which a worker reports changes that are not urgent.
const tellEvery = 100 * time.Millisecond

// worker executes orders on a swarm. All work happens on the goroutine that calls run.
type worker struct {
	swarm  *swarm
	orders chan order // bounded: the coordinator waits for each order to be done
	tell   func(report)

	doing  order
	told   report        // last report sent
	toldAt time.Duration // when it was sent
	leaving
}

// leaving is the schedule on which connections disconnect during churn.
type leaving struct {
	every time.Duration // interval between disconnects; 0 means no churn
	due   time.Duration // time of the next disconnect
	away  time.Duration
	next  int
}

func newWorker(p plan, tell func(report)) (*worker, error) {
	s, err := newSwarm(p)
	if err != nil {
		return nil, err
	}
	return &worker{swarm: s, orders: make(chan order, 4), tell: tell}, nil
}

// order gives o to the worker, from any goroutine.
func (w *worker) order(o order) {
	w.orders <- o
	w.swarm.awake()
}

// run works until ctx ends, and closes all connections. It reports its own failure.
func (w *worker) run(ctx context.Context) {
	defer w.swarm.close()
	stop := context.AfterFunc(ctx, w.swarm.awake)
	defer stop()
	for ctx.Err() == nil {
		if err := w.turn(); err != nil {
			w.told.Err = err.Error()
			w.tell(w.told)
			return
		}
	}
}

// turn runs one iteration of the worker's loop. It does the work that is due and then waits briefly
// for input.
func (w *worker) turn() error {
	select {
	case o := <-w.orders:
		w.begin(o)
	default:
	}
	w.churn()
	if err := w.swarm.fill(); err != nil {
		return err
	}
	w.report()
	_, err := w.swarm.pump(w.patience())
	return err
}

// patience returns how long to wait for input without delaying scheduled work.
func (w *worker) patience() time.Duration {
	const atMost, short = 100 * time.Millisecond, time.Millisecond
	if w.every > 0 || len(w.swarm.absent) > 0 {
		return short
	}
	return atMost
}

// begin starts to execute o.
func (w *worker) begin(o order) {
	s := w.swarm
	switch o.Do {
	case grow:
		s.grow(o.Connections, o.Rate)
	case leave:
		s.leave()
	case comeBack:
		s.comeBack()
	case churn:
		w.leaving = leaving{due: s.now(), away: o.Away}
		if o.Rate > 0 {
			w.every = time.Duration(float64(time.Second) / o.Rate)
		}
	case forget:
		s.forget()
	case tare:
		s.tare()
	case end:
		s.end(o.Last)
	}
	w.doing = o
}

// done reports whether the current order is complete.
func (w *worker) done() bool {
	return w.doing.Do != grow && w.doing.Do != comeBack || w.swarm.complete()
}

// churn closes the connections that are due to disconnect and schedules their reconnects.
func (w *worker) churn() {
	s := w.swarm
	for w.every > 0 && w.due <= s.now() {
		i := w.next % len(s.subscribers)
		if c := &s.subscribers[i]; c.subscribed > 0 {
			s.hangUp(c)
			s.absent = append(s.absent, absence{i: i, due: w.due + w.away})
		}
		w.next++
		w.due += w.every
	}
}

// report sends the current state to the crowd if it has changed. Changes that are not urgent are
// sent at most every tellEvery.
func (w *worker) report() {
	s := w.swarm
	now := report{
		Done: w.told.Done, Arrived: s.arrived, Through: s.through, Moves: s.moves,
		Subscribed: len(s.subscribers) - s.opening - len(s.absent),
	}
	if w.doing.Number > now.Done && w.done() {
		now.Done = w.doing.Number
		if w.doing.Do == end {
			now.Outcome = s.outcome.snapshot()
		}
	}
	urgent := now.Done > w.told.Done || now.Through > w.told.Through
	changed := now.Arrived != w.told.Arrived || now.Subscribed != w.told.Subscribed || now.Moves != w.told.Moves
	if urgent || changed && s.now() > w.toldAt+tellEvery {
		w.told, w.toldAt = now, s.now()
		w.tell(now)
	}
}
