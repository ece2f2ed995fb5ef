//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// runWake compares the nodes of the flag -servers by the cost of a push that wakes a phone, with
// the wake_after of "gopush init". The pushes come at random times, and all nodes get them
// together. At a low rate, few pushes can share a write, unlike those of a campaign.
func runWake(r *rig, pushes, perSecond int) {
	c := newComparison(r, 1)
	for i, name := range strings.Split(r.servers, ",") {
		if kind, _, _ := strings.Cut(name, "="); kind != "gopush" || perSecond == 0 {
			r.fail(fmt.Errorf("%s needs a rate, as in wake:600:20, and only the servers gopush and gopush=FILE", r.load))
			return
		}
		s := r.startSubject(name)
		r.addPhonesTo(s.node, i*pushes, pushes)
		c.subjects = append(c.subjects, s)
	}
	c.measureIdleCosts()

	want := r.apns.count.Load() + int64(pushes*len(c.subjects))
	meters := startMeters(c.subjects)
	var requests sync.WaitGroup
	for user := range pushes {
		delay := rand.N(time.Duration(pushes) * time.Second / time.Duration(perSecond))
		for i, s := range c.subjects {
			requests.Go(func() {
				sleep(r.ctx, delay)
				_, err := r.request("POST", "http://"+s.node.admin+"/v1/push", batch(message(r.inbox(i*pushes+user), "")))
				r.check(err)
			})
		}
	}
	requests.Wait()
	r.awaitPhones(func() bool { return r.apns.count.Load() == want })
	sleep(r.ctx, 2*time.Second) // The nodes still have to record the last notifications.

	costs := newResult("")
	for s, m := range meters {
		costs.add(s, float64(m.costUntil(cpuTime(s.pid)).Microseconds())/float64(pushes))
	}
	c.printCosts("push that wakes a phone", costs, c.subjects)
}
