package proof

import "time"

// Load configures the pushers and subscribers of a run. The zero value is the full load.
type Load struct {
	Keys        int // number of keys; the default is 12
	Subscribers int // number of subscribers per protocol; the default is 20
	Pushers     int // number of pushers per protocol; the default is 2
	// MaxPushInterval is the longest pause of a pusher between two pushes. 0 means 40 ms.
	MaxPushInterval time.Duration
	// ConnectionTime is the maximum duration of two thirds of the subscriber connections. The
	// remaining third lasts up to seven times as long. The default is 3 s.
	ConnectionTime time.Duration
	// ColdKeys is the number of additional keys that are seldom pushed to and mostly have no
	// subscriber. They have their own pushers and subscribers.
	ColdKeys int
	// QuietKeys is the number of additional keys that have one subscriber and get only two pushes.
	QuietKeys int
}

func (l Load) withDefaults() Load {
	l.Keys = orElse(l.Keys, 12)
	l.Subscribers = orElse(l.Subscribers, 20)
	l.Pushers = orElse(l.Pushers, 2)
	l.MaxPushInterval = orElse(l.MaxPushInterval, 40*time.Millisecond)
	l.ConnectionTime = orElse(l.ConnectionTime, 3*time.Second)
	return l
}

func orElse[T int | time.Duration](n, other T) T {
	if n == 0 {
		return other
	}
	return n
}
