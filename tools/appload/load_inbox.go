//go:build linux

package main

import "time"

func runCosts(r *rig, users, size int) {
	r.fill(users, size, r.inbox)
	measureInboxes(r, users)
}

func runSingly(r *rig, users, size int) {
	r.fill(users, size, r.inbox)
	pages := r.newPages(users, r.inbox)
	r.each(users, func(i int) { pages[i].open() })
	r.each(users, func(i int) { pages[i].markEach() })
	closePages(pages)
	measureInboxes(r, users)
}

func measureInboxes(r *rig, users int) {
	rounds := min(max(2000/users, 1), 4) // A few notifications are too short to measure.
	pages := r.newPages(users, r.inbox)
	defer closePages(pages)
	notifyAll := func(times int, options string) {
		for range times {
			r.each(users, func(i int) { pages[i].notify(options) })
		}
	}
	notify := func(name, options string) {
		notifyAll(1, options+silent)
		r.measure(name, rounds*users, func() { notifyAll(rounds, options+silent) })
	}
	open := func(name string, part []*page) {
		if len(part) > 0 {
			r.measure(name, len(part), func() { r.each(len(part), func(i int) { part[i].open() }) })
		}
	}
	// The first calls on each connection to PostgreSQL load functions, plan queries and map memory.
	open("open a page (warm-up)", pages[:users/2])
	open("open a page", pages[users/2:])
	r.measureEach("open it again", users, func(i int) {
		pages[i].close()
		pages[i] = r.newPage(r.user(i), r.inbox(i))
		pages[i].open()
	})
	notify("notification without a deadline", "")
	r.measureWithDeadlines("notification", rounds*users, func() { notifyAll(rounds, "") })
	// This is the first write of a user, which also creates the position.
	r.measure("open the bell", users, func() { r.each(users, func(i int) { pages[i].openBell() }) })
	r.measureEach("click", users, func(i int) { pages[i].click() })
	if r.rows.MatchString("replacement") {
		notify("replacement", replacing)
	}
	r.measureEach("mark all as read", users, func(i int) { pages[i].readAll() })
}

func runShared(r *rig, count, size int) {
	key := func(int) string { return "news:" + r.prefix }
	r.fill(1, size, key)
	crowd := r.newPages(count, key)
	defer closePages(crowd)
	r.each(count, func(i int) {
		crowd[i].isPassive.Store(true)
		crowd[i].open()
	})
	other := r.newPage(r.user(count), r.inbox(count))
	defer other.close()
	other.open()
	announce(crowd, other, "plain broadcast", replacing) // The last row replaces this message.
	for _, p := range crowd {
		p.isPassive.Store(false)
	}
	if announce(crowd, other, "announcement", "") && r.rows.MatchString("replaced announcement") {
		announce(crowd, other, "replaced announcement", replacing)
	}
}

// announce pushes one message to the crowd, while the other user keeps loading an inbox. It reports
// whether all pages are current within a minute.
func announce(crowd []*page, other *page, name, options string) (isCurrent bool) {
	r := other.rig
	for _, p := range crowd {
		p.want.Add(1)
	}
	var slowest time.Duration
	failed := 0
	r.measure(name, len(crowd), func() {
		r.push(message(crowd[0].key, options+silent))
		isCurrent = r.poll(time.Minute, func() bool {
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			if !other.load(completeLoad) {
				failed++
			}
			slowest = max(slowest, time.Since(began))
			return countPages(crowd, (*page).isCurrent) == len(crowd)
		})
	})
	r.note("%d of %d pages are current; another user's inbox took up to %.2f s, and failed %d times",
		countPages(crowd, (*page).isCurrent), len(crowd), slowest.Seconds(), failed)
	r.await("every page to get the message", func() bool { return countPages(crowd, (*page).hasAllMessages) == len(crowd) })
	return isCurrent
}

func runRestart(r *rig, count, size int) {
	r.restartNode(r.cluster[0]) // The memory of earlier loads must not count.
	r.fill(count, size, r.inbox)
	pages := r.newPages(count, r.inbox)
	defer closePages(pages)
	first, rest := pages[:count/5], pages[count/5:]
	r.each(len(first), func(i int) { first[i].open() })
	heap := r.liveHeap()
	r.printMemory()
	r.measure("open a page", len(rest), func() { r.each(len(rest), func(i int) { rest[i].open() }) })
	r.note("an open page takes %d bytes of heap", (r.liveHeap()-heap)/int64(len(rest)))
	r.printMemory()
	if r.rows.MatchString("reconnect") {
		measureRestart(r, pages)
	}
}

func measureRestart(r *rig, pages []*page) {
	began := time.Now()
	r.restartNode(r.cluster[0])
	r.note("the restart took %.1f s", time.Since(began).Seconds())
	hasReturned := func(p *page) bool { return p.connects.Load() > 1 && p.isCurrent() }
	r.measure("reconnect", len(pages), func() {
		r.await("the pages to return", func() bool { return countPages(pages, hasReturned) == len(pages) })
	})
	var total, longest time.Duration
	for _, p := range pages {
		offline := time.Duration(p.offline.Load())
		total, longest = total+offline, max(longest, offline)
		p.isPassive.Store(true)
	}
	r.note("a page was offline for %.1f s on average, and for up to %.1f s", total.Seconds()/float64(len(pages)), longest.Seconds())
	r.each(len(pages), func(i int) { pages[i].notify(silent) })
}
