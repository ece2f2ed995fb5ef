//go:build linux

package main

import (
	"fmt"
	"time"
)

// runPushes measures pushes. It adds the properties of a client library's push one by one, so that
// the cost of each property has its own row.
func runPushes(r *rig, count, _ int) {
	const keys = 500
	r.each(keys, func(i int) { r.push(message(r.inbox(i), replacing+silent)) })
	r.measureEach("plain push to an inbox", count, func(i int) { r.postAdmin("/v1/push/inbox:%23"+r.user(i%keys)+"?wake_after=0", payload) })
	r.measureEach("batch of one", count, func(i int) {
		r.postAdmin("/v1/push", batch(fmt.Sprintf(`{"key":%q%s,"payload":%s}`, r.inbox(i%keys), silent, payload)))
	})
	r.measureEach("batch with an idempotency key", count, func(i int) { r.postAdmin("/v1/push", batch(message(r.inbox(i%keys), silent))) })
	r.measureEach("package's push without tracing", count, func(i int) {
		r.post("https://"+r.cluster[0].public+pushPath, batch(message(r.inbox(i%keys), silent)))
	})
	r.measureEach("package's push", count, func(i int) { r.push(message(r.inbox(i%keys), silent)) })
	r.measureEach("package's push with replace", count, func(i int) { r.push(message(r.inbox(i%keys), replacing+silent)) })
	r.measureEach("package's push with wake_after", count, func(i int) { r.push(message(r.inbox(i%keys), `,"wake_after":86400`)) })
}

// runVersions replaces one message again and again, one push at a time.
func runVersions(r *rig, count, _ int) {
	const measured = 200
	replacement := func(int) string { return message(r.inbox(0), replacing+silent) }
	inBatches(100, 1, r.push, replacement)
	r.measure("replacement after 100", measured, func() { inBatches(measured, 1, r.push, replacement) })
	inBatches(count, 500, r.push, replacement)
	r.measure(fmt.Sprint("replacement after ", count), measured, func() { inBatches(measured, 1, r.push, replacement) })
}

func runIdle(r *rig, users, size int) {
	const seconds = 10
	r.addPhones(users)
	inBatches(users/10, 1000, r.push, func(i int) string { return message(r.inbox(i), `,"delay":86400`) })
	r.fill(users, size, r.inbox)
	r.restartNode(r.cluster[0])
	sleep(r.ctx, 2*time.Second)
	r.measure("idle second", seconds, func() { sleep(r.ctx, seconds*time.Second) })
	r.printMemory()
}
