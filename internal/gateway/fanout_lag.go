package gateway

import "time"

// A loop that is short of CPU time may need seconds to return to a connection. Its writes are then
// large and rare, which says nothing about the client's link. The policies for slow clients
// therefore allow for the loop's lag: the time that a fan-out pass takes, including its wait for
// the other passes.

// minLag is the least lag that counts. The window of a link easily covers a shorter one.
const minLag = linkPeriod / 4

// lagMeter measures the lag of a loop by timing one pass after another. It reads the clock only
// while turns leave passes unfinished. Its times count from loop.start.
type lagMeter struct {
	timed *fanoutPass // may be nil
	since time.Duration

	last  time.Duration // the latest result that has counted
	until time.Duration // when that result is outdated
}

// At returns the lag at the given time, or 0 if the loop keeps up.
func (m *lagMeter) At(now time.Duration) (lag time.Duration) {
	if now < m.until {
		lag = m.last
	}
	if m.timed != nil && now-m.since >= minLag {
		lag = max(lag, now-m.since)
	}
	return lag
}

// Start begins to time an unfinished pass, unless a pass is being timed.
func (m *lagMeter) Start(l *loop, pass *fanoutPass) {
	if m.timed == nil {
		m.timed, m.since = pass, time.Since(l.start)
	}
}

// Stop is called when a pass has reached all its subscribers.
func (m *lagMeter) Stop(l *loop, pass *fanoutPass) {
	if m.timed != pass {
		return
	}
	m.timed = nil

	now := time.Since(l.start)
	if lag := now - m.since; lag >= minLag {
		m.last, m.until = lag, now+lag
	}
}
