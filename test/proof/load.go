package proof

import "time"

// Load configures the pushers and devices of a run. The zero value is the load used in CI.
type Load struct {
	Keys    int // 0 means 12
	Devices int // per subscriber protocol; 0 means 20
	Pushers int // per push protocol; 0 means 2
	// Pace is the longest pause of a pusher between two pushes. 0 means 40 ms.
	Pace time.Duration
	// Visit is the maximum duration of most device connections. The others last up to seven times
	// as long. 0 means 3 s.
	Visit time.Duration
	// RareKeys is the number of additional keys that are seldom pushed to and mostly have no
	// subscriber. They have their own pushers and devices.
	RareKeys int
}

func (l Load) filled() Load {
	l.Keys = orElse(l.Keys, 12)
	l.Devices = orElse(l.Devices, 20)
	l.Pushers = orElse(l.Pushers, 2)
	l.Pace = orElse(l.Pace, 40*time.Millisecond)
	l.Visit = orElse(l.Visit, 3*time.Second)
	return l
}

func orElse[T int | time.Duration](n, other T) T {
	if n == 0 {
		return other
	}
	return n
}
