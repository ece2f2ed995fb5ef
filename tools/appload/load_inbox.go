//go:build linux

package main

// runCosts measures what the users of an inbox do.
func runCosts(r *rig, users, size int) {
	r.fill(users, size, r.inbox)
	pages := r.newPages(users, r.inbox)
	defer closePages(pages)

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

	rounds := min(max(2000/users, 1), 4) // A few notifications are too short to measure.
	notifyAll := func(times int) {
		for range times {
			r.each(users, func(i int) { pages[i].notify(silent) })
		}
	}
	notifyAll(1)
	r.measure("notification", rounds*users, func() { notifyAll(rounds) })

	// This is the first write of a user, which also creates the position.
	r.measure("open the bell", users, func() { r.each(users, func(i int) { pages[i].openBell() }) })
	r.measureEach("click", users, func(i int) { pages[i].click() })
	r.measureEach("mark all as read", users, func(i int) { pages[i].readAll() })
}
