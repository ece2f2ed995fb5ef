package client

import (
	"slices"
	"time"
)

// FullJitter exports fullJitter, so that tests can supply the random numbers.
var FullJitter = fullJitter

// AlwaysShare makes p behave as if requests were in progress, so that even a lone push joins a
// group.
func (p *Publisher) AlwaysShare() {
	neverStuck := []time.Time{time.Now().Add(time.Hour)}
	p.sharer.retryable.active = slices.Repeat(neverStuck, maxActive)
	p.sharer.once.active = slices.Repeat(neverStuck, maxActive)
}
