//go:build linux

package main

import (
	"errors"
	"regexp"
	"time"
)

// defaultWakeAfter returns the first wake_after in the configuration, which is that of the inboxes.
func (r *rig) defaultWakeAfter() time.Duration {
	found := regexp.MustCompile(`(?m)^wake_after *= "(.*)"`).FindStringSubmatch(r.readFile("gopush.toml"))
	if found == nil {
		r.fail(errors.New("gopush init has written no wake_after"))
		return 0
	}
	wakeAfter, err := time.ParseDuration(found[1])
	r.check(err)
	return wakeAfter
}

// measureWithDeadlines is like measure for a function that pushes n messages with the default
// wake_after. The row includes the handling of their deadlines. It leaves out the time in between,
// because the costs of an idle node do not depend on n. If the row is not selected, nothing runs.
func (r *rig) measureWithDeadlines(name string, n int, push func()) {
	const (
		receiptTime = 2 * time.Second // until the node has saved that the pages have their messages
		margin      = 100 * time.Millisecond
	)
	if !r.rows.MatchString(name) {
		return
	}
	wakeAfter := r.defaultWakeAfter()
	if wakeAfter == 0 {
		r.measure(name, n, push)
		return
	}
	wakeUps := r.sumMetric("gopush_wake_ups_total")
	awaitProfile := r.startProfile(r.cluster[0], name)
	before := r.sample()
	push()
	lastDeadline := time.Now().Add(wakeAfter)
	sleep(r.ctx, receiptTime)
	pauseBegan := r.sample()
	awaitProfile()
	if pause := time.Until(before.at.Add(wakeAfter - margin)); pause > 0 {
		sleep(r.ctx, pause)
		before.skip(pauseBegan, r.sample())
	}
	defer r.startProfile(r.cluster[0], name+" deadlines")()
	sleep(r.ctx, time.Until(lastDeadline))
	// Reading the metrics costs CPU time too, so it must be rare.
	r.await("the deadlines to be handled", func() bool {
		r.awaitRestOf(r.cluster[0].pid)
		return r.sumMetric("gopush_wake_ups_total") >= wakeUps+int64(n)
	})
	r.printRow(name, n, before)
}

// sumMetric returns the sum of a counter without labels over all nodes.
func (r *rig) sumMetric(name string) (sum int64) {
	for _, n := range r.cluster {
		text, err := r.request("GET", "http://"+n.ops+"/metrics", "")
		r.check(err)
		sum += numberAfter(text, "\n"+name+" ")
	}
	return sum
}
