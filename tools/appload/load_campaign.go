//go:build linux

package main

import (
	"fmt"
	"time"
)

func runCampaign(r *rig, phones, leadSeconds int) {
	measureBulk(r, phones, func() time.Time {
		options, at := waking, time.Now().Add(time.Duration(leadSeconds)*time.Second)
		if leadSeconds > 0 {
			options += fmt.Sprintf(`,"at":%q`, at.Format(time.RFC3339Nano))
		}
		inBatches(phones, 1000, r.push, func(i int) string { return message(r.inbox(i), options) })
		return at
	})
}

func runAudience(r *rig, phones, _ int) {
	key := "news:" + r.prefix
	r.each(phones, func(i int) { r.postAdmin("/v1/keys/"+key+"/receipts?user="+r.user(i), "") })
	measureBulk(r, phones, func() time.Time {
		r.push(message(key, waking))
		return time.Now()
	})
}

// measureBulk measures the work that notifies the phones of the first users. The function "begin"
// pushes the messages, and returns the time at which the first one is stored.
func measureBulk(r *rig, phones int, begin func() time.Time) {
	const urgentPhones = 4
	r.addPhones(phones + urgentPhones)
	online := r.newPage(r.user(-1), r.inbox(-1))
	defer online.close()
	online.open()
	want := r.apns.count.Load() + int64(phones+urgentPhones)
	sendUrgent(online, phones, "on an idle node")
	r.printMemory()
	var began time.Time
	r.measure("push and notify a phone", phones, func() {
		began = begin()
		sleep(r.ctx, time.Until(began))
		sendUrgent(online, phones+2, "beside the bulk")
		r.awaitPhones(func() bool { return r.apns.count.Load() == want })
	})
	var last time.Duration
	for i := range phones {
		last = max(last, r.awaitPhone(i).Sub(began))
	}
	r.note("%.0f phones a second", float64(phones)/(last-time.Second).Seconds())
	r.printMemory()
}

// sendUrgent sends a notification to the phone of a user, and reminders to the next user's phone
// and to a page. It prints how late they arrive.
func sendUrgent(online *page, user int, situation string) {
	r, due := online.rig, time.Now().Add(time.Second)
	online.want.Add(1)
	r.push(message(r.inbox(user), waking))
	r.push(message(r.inbox(user+1), waking+delayed))
	r.push(message(online.key, delayed))
	r.awaitPhones(online.hasAllMessages)
	onPage := time.Since(due)
	r.note("late %s: a notification %.2f s, a reminder on a phone %.2f s, and on a page %.2f s", situation,
		r.awaitPhone(user).Sub(due).Seconds(), r.awaitPhone(user+1).Sub(due).Seconds()-1, onPage.Seconds())
}

// awaitPhone returns the time at which the phone of a user was notified.
func (r *rig) awaitPhone(user int) (at time.Time) {
	r.awaitPhones(func() (ok bool) {
		value, _ := r.apns.arrivals.Load(phoneToken(r.user(user)))
		at, ok = value.(time.Time)
		return ok
	})
	return at
}

// awaitPhones waits for a condition for as long as notifications keep arriving.
func (r *rig) awaitPhones(isMet func() bool) {
	for r.err() == nil && !isMet() {
		before := r.apns.count.Load()
		r.await("a notification", func() bool { return isMet() || r.apns.count.Load() > before })
		r.poll(time.Second, isMet)
	}
}
