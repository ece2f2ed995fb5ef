package measure

import (
	"context"
	"time"
)

// action is the kind of a command.
type action uint8

const (
	// Open connections until there are command.Connections, at most command.Rate per second. The
	// command is complete when all connections are subscribed.
	actionGrow       action = iota
	actionDisconnect        // close all connections
	actionReconnect         // reopen closed connections and resume; done when all are subscribed
	// From now on, disconnect command.Rate connections per second. Each stays offline for
	// command.Away.
	actionChurn
	actionReset      // close all connections and forget which messages they have received
	actionResetStats // reset the statistics to start the measurement
	actionFinish     // count lost messages and report the outcome
)

// command is an instruction from the coordinator to a worker. It may be sent through a pipe.
type command struct {
	Number      int // sequence number of the command, starting at 1
	Do          action
	Connections int     // this worker's share of the connections
	Rate        float64 // this worker's share of the connections to open or disconnect per second
	Away        time.Duration
	Last        []int64 // number of messages pushed to each key
}

// report is the state of a worker, which it sends to the coordinator after changes.
type report struct {
	Done       int // number of the last completed command
	Subscribed int // subscribed connections
	Arrived    int // deliveries to all connections, without duplicates
	Through    int // messages that have reached all their subscribers
	Err        string
	Outcome    *snapshot // result of actionFinish
}

// reportInterval is the interval at which a worker reports changes that are not urgent.
const reportInterval = 100 * time.Millisecond

// worker executes commands on a subscriber loop. All work happens on the goroutine that calls run.
type worker struct {
	loop       *subscriberLoop
	commands   chan command // bounded: the coordinator waits for each command to be done
	sendReport func(report)

	current      command
	lastReport   report        // last report sent
	lastReportAt time.Duration // when lastReport was sent
	churnSchedule
}

// churnSchedule says when actionChurn disconnects the next connection, and for how long.
type churnSchedule struct {
	interval    time.Duration // interval between disconnects; 0 means no churn
	due         time.Duration // time of the next disconnect
	offlineTime time.Duration
	next        int
}

func newWorker(p plan, sendReport func(report)) (*worker, error) {
	s, err := newSubscriberLoop(p)
	if err != nil {
		return nil, err
	}
	return &worker{loop: s, commands: make(chan command, 4), sendReport: sendReport}, nil
}

// send passes a command to the worker. Any goroutine may call it.
func (w *worker) send(o command) {
	w.commands <- o
	w.loop.wakeUp()
}

// run executes commands until ctx ends or an error occurs, and then closes all connections. It
// sends the error to the coordinator in a report.
func (w *worker) run(ctx context.Context) {
	defer w.loop.close()
	stop := context.AfterFunc(ctx, w.loop.wakeUp)
	defer stop()
	for ctx.Err() == nil {
		if err := w.runOnce(); err != nil {
			w.lastReport.Err = err.Error()
			w.sendReport(w.lastReport)
			return
		}
	}
}

// runOnce runs one iteration of the worker's loop. It does the work that is due and then waits
// briefly for input.
func (w *worker) runOnce() error {
	select {
	case o := <-w.commands:
		w.begin(o)
	default:
	}
	w.churn()
	if err := w.loop.openDue(); err != nil {
		return err
	}
	w.report()
	_, err := w.loop.poll(w.pollTimeout())
	return err
}

// pollTimeout returns how long to wait for input without delaying scheduled work.
func (w *worker) pollTimeout() time.Duration {
	const longest, short = 100 * time.Millisecond, time.Millisecond
	if w.interval > 0 || len(w.loop.scheduled) > 0 {
		return short
	}
	return longest
}

// begin starts to execute o.
func (w *worker) begin(o command) {
	s := w.loop
	switch o.Do {
	case actionGrow:
		s.grow(o.Connections, o.Rate)
	case actionDisconnect:
		s.disconnectAll()
	case actionReconnect:
		s.reconnectAll()
	case actionChurn:
		w.churnSchedule = churnSchedule{due: s.now(), offlineTime: o.Away}
		if o.Rate > 0 {
			w.interval = time.Duration(float64(time.Second) / o.Rate)
		}
	case actionReset:
		s.reset()
	case actionResetStats:
		s.resetStats()
	case actionFinish:
		s.countLost(o.Last)
	}
	w.current = o
}

// isDone reports whether the current command is complete.
func (w *worker) isDone() bool {
	return w.current.Do != actionGrow && w.current.Do != actionReconnect || w.loop.isComplete()
}

// churn closes the connections that are due to disconnect and schedules their reconnects.
func (w *worker) churn() {
	s := w.loop
	for w.interval > 0 && w.due <= s.now() {
		i := w.next % len(s.subscribers)
		if c := &s.subscribers[i]; c.subscribedAt > 0 {
			s.closeConn(c)
			s.scheduled = append(s.scheduled, scheduledConn{i: i, due: w.due + w.offlineTime})
		}
		w.next++
		w.due += w.interval
	}
}

// report sends the current state to the coordinator if it has changed. Changes that are not urgent
// are sent at most every reportInterval.
func (w *worker) report() {
	s := w.loop
	now := report{
		Done: w.lastReport.Done, Arrived: s.arrived, Through: s.delivered,
		Subscribed: len(s.subscribers) - s.opening - len(s.scheduled),
	}
	if w.current.Number > now.Done && w.isDone() {
		now.Done = w.current.Number
		if w.current.Do == actionFinish {
			now.Outcome = s.stats.snapshot()
		}
	}
	urgent := now.Done > w.lastReport.Done || now.Through > w.lastReport.Through
	changed := now.Arrived != w.lastReport.Arrived || now.Subscribed != w.lastReport.Subscribed
	if urgent || changed && s.now() > w.lastReportAt+reportInterval {
		w.lastReport, w.lastReportAt = now, s.now()
		w.sendReport(now)
	}
}
