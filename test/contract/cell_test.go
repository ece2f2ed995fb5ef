package contract

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"gopush/internal/testkit/contract"
)

// A cell is one scenario on one path. It has keys and users of its own.
//
// A cell reports a broken promise through check. Anything else that goes wrong, such as a valid
// client that is refused, fails the test in the usual way, so an exception cannot hide it.
type cell struct {
	t    *testing.T
	run  *run
	name string
	path *contract.Path
	kind contract.CredentialKind // the kind of credential that the scenario is about
	site *site

	slot     chan struct{} // the channel in which the cell has its element; see run.slots
	isUrgent bool          // after a pause, the cell continues without waiting for a slot
	barriers []*barrier    // those of the events that are still to come
}

func (c *cell) runIn(t *testing.T, s *scenario) {
	c.t, c.kind = t, firstKind(c.path, s.kinds)
	if s.isAlone {
		c.site = c.run.startSite(t, s.settings)
	}

	c.slot = c.run.slots
	c.slot <- struct{}{}
	defer func() { <-c.slot }()
	s.run(c)
}

// firstKind returns the simplest of the given kinds that p accepts. Zero stands for all kinds.
func firstKind(p *contract.Path, kinds contract.CredentialKind) contract.CredentialKind {
	if kinds == 0 {
		kinds = p.Accepts
	}
	kinds &= p.Accepts
	if kinds&contract.UserJWT != 0 {
		return contract.UserJWT
	}
	return kinds & -kinds // the lowest bit
}

// leave lets the other cells go on without c.
func (c *cell) leave() {
	for _, b := range c.barriers {
		b.arrived.Done()
	}
}

// pause lets another cell work while c waits for something that takes long.
func (c *cell) pause(wait func()) {
	<-c.slot
	c.slot = c.run.laterSlots
	if c.isUrgent {
		c.slot = make(chan struct{}, 1)
	}
	defer func() { c.slot <- struct{}{} }()
	wait()
}

// awaitEvent waits until the scenario's next event has happened.
func (c *cell) awaitEvent() {
	b := c.barriers[0]
	c.barriers = c.barriers[1:]
	c.pause(func() {
		b.arrived.Done()
		<-b.opened
	})
}

// awaitTime waits until the node's clock has passed the given time.
func (c *cell) awaitTime(at time.Time) { c.pause(func() { time.Sleep(time.Until(at)) }) }

// check makes one check, unless the manual states an exception for it. The function returns how the
// promise was broken, or "" if it was kept.
func (c *cell) check(name string, findFault func() string) {
	c.t.Helper()
	name = c.name + "/" + name
	c.run.mu.Lock()
	c.run.checks = append(c.run.checks, name)
	c.run.mu.Unlock()
	if slices.ContainsFunc(exceptions, func(e exception) bool { return matchesAny(e.checks, name) }) {
		return
	}
	if fault := findFault(); fault != "" {
		c.t.Errorf("%s fails: %s", name, fault)
	}
}

func matchesAny(patterns []*regexp.Regexp, name string) bool {
	return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
}

// checks compiles regular expressions that match the whole names of checks. Each must begin with
// the ID of one promise and a slash.
func checks(patterns ...string) (compiled []*regexp.Regexp) {
	for _, pattern := range patterns {
		compiled = append(compiled, regexp.MustCompile("^(?:"+pattern+")$"))
	}
	return compiled
}

// shortWait is the time for which a check waits for something that it does not expect. A busy
// machine can make such a check miss a fault, but it cannot make the test fail.
const shortWait = time.Second

// happensWrongly waits for something that the promise forbids, and reports whether it has happened.
func (c *cell) happensWrongly(condition func() bool) bool {
	for range 4 {
		if condition() {
			return true
		}
		c.awaitTime(time.Now().Add(shortWait / 4))
	}
	return condition()
}
