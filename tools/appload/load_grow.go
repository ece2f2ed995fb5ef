//go:build linux

package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"syscall"
	"time"
)

// grownUser returns a UUID, because the length of a user's ID matters for the size of a store.
func (r *rig) grownUser(i int) string {
	b := sha256.Sum256([]byte(r.user(i)))
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// categoriesOf returns the three inboxes of a user.
func categoriesOf(user string) []string {
	return []string{"inbox:#" + user, "inbox:likes#" + user, "inbox:comments#" + user}
}

func inboxPath(key, user string) string {
	return "/v1/keys/" + url.PathEscape(key) + "/inbox?user=" + user
}

// oldMessage returns a message of a batch that leaves nothing else in the store, like one that is
// older than a day. Its payload has 120 bytes, of which 36 are random.
func oldMessage(key, options string) string {
	const format = `{"key":%q,"wake_after":0%s,"payload":{"title":"Ada likes your review","text":"%012x%012x about the green teapot","url":"/reviews/%012x"}}`
	return fmt.Sprintf(format, key, options, rand.Uint64()>>16, rand.Uint64()>>16, rand.Uint64()>>16)
}

// runGrow measures the store and everyday requests with a tenth of the users, and with all of them.
func runGrow(r *rig, users, _ int) {
	const usersAtOnce = 200
	added, empty := 0, r.storeBytes()
	for _, size := range []int{max(users/10, 1), users} {
		for added < size && r.err() == nil {
			var names []string
			for ; added < size && len(names) < usersAtOnce; added++ {
				names = append(names, r.grownUser(added))
			}
			r.addUsers(names)
		}
		// The profile blocks Redis, and only a stop writes all data of the embedded store to
		// tables.
		r.stopNodes()
		bytes := r.storeBytes() - empty
		r.note("%d users take %.1f MB, or %d bytes each", size, float64(bytes)/1e6, bytes/int64(size))
		if size == users {
			r.printProfile(size)
		}
		r.resumeNodes()
		r.measureRequests(size)
		r.printMemory()
	}
	r.measureCopy(users)
}

// addUsers gives each user five notifications and three marks in each of three inboxes, a
// membership in news:all, a phone and a reminder.
func (r *rig) addUsers(users []string) {
	var keys, phones, reminders []string
	for _, user := range users {
		keys = append(keys, categoriesOf(user)...)
		phones = append(phones, fmt.Sprintf(`{"user":%q,"app":"ios","token":"%x"}`, user, sha256.Sum256([]byte(user))))
		reminders = append(reminders, oldMessage("inbox:#"+user, fmt.Sprintf(`,"schedule":"renewal","delay":%d`, 86400+rand.N(359*86400))))
	}
	r.postAdmin("/v1/phones/import", `{"phones":[`+strings.Join(phones, ",")+`]}`)
	r.each(len(users), func(i int) { r.postAdmin("/v1/keys/news:all/receipts?user="+users[i], "") })
	var ids [5][]string
	for n := range ids {
		ids[n] = r.pushToEach(keys, "")
	}
	r.each(len(keys), func(i int) {
		r.postAdmin(inboxPath(keys[i], users[i/3]), fmt.Sprintf(`{"mark":"read","ids":[%q,%q],"seen":%q}`, ids[0][i], ids[1][i], ids[3][i]))
	})
	r.push(reminders...)
}

// pushToEach pushes an oldMessage to each key, and returns the IDs.
func (r *rig) pushToEach(keys []string, options string) (ids []string) {
	var messages []string
	for _, key := range keys {
		messages = append(messages, oldMessage(key, options))
	}
	var response struct{ Results []struct{ ID string } }
	if text, err := r.request("POST", "http://"+r.cluster[0].admin+"/v1/push", batch(messages...)); r.check(err) {
		r.check(json.Unmarshal([]byte(text), &response))
	}
	for _, result := range response.Results {
		ids = append(ids, result.ID)
	}
	return ids
}

// measureRequests measures the requests of some users, who are spread over the store.
func (r *rig) measureRequests(users int) {
	count := min(users, 500)
	user := func(i int) string { return r.grownUser(i * users / count) }
	r.measureEach("open a bell with four keys", count, func(i int) {
		for _, key := range append(categoriesOf(user(i)), "news:all") {
			_, err := r.request("GET", "http://"+r.cluster[0].admin+inboxPath(key, user(i)), "")
			r.check(err)
		}
	})
	r.measureEach("push", count, func(i int) { r.push(oldMessage("inbox:#"+user(i), "")) })
}

// measureCopy moves a shared store into an embedded one, and from there into an empty part of the
// same server. The copies do not pass the tap.
func (r *rig) measureCopy(users int) {
	var settings string
	switch r.store.name {
	case "redis":
		settings = "store = 'redis'\nredis.address = '127.0.0.1:%s'\nredis.prefix = '%s:'"
	case "postgres":
		settings = "store = 'postgres'\npostgres.url = 'postgres://postgres@127.0.0.1:%s/postgres?sslmode=disable'\npostgres.schema = '%s'"
	default:
		return
	}
	name := "copy_" + strings.TrimSuffix(r.prefix, "-")
	r.writeFile("source.toml", fmt.Appendf(nil, settings, r.store.port, "gopush"))
	r.writeFile("embedded.toml", fmt.Appendf(nil, "data = %q", name))
	r.writeFile("target.toml", fmt.Appendf(nil, settings, r.store.port, name))
	r.stopNodes()
	defer r.resumeNodes()
	for _, step := range []struct{ direction, from, to string }{{"to", "source.toml", "embedded.toml"}, {"from", "embedded.toml", "target.toml"}} {
		began, before := time.Now(), cpuTime(r.store.pid)
		cmd := r.command(r.binary, "copy-store", "--from", step.from, "--to", step.to)
		r.output(cmd)
		if r.err() != nil {
			return
		}
		cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime() + cpuTime(r.store.pid) - before
		r.note("copying %d users %s the embedded store takes %.1f s, and %.1f s of CPU time", users, step.direction, time.Since(began).Seconds(), cpu.Seconds())
	}
}

func (r *rig) stopNodes() {
	for _, n := range r.cluster {
		if r.err() == nil && r.check(n.cmd.Process.Signal(syscall.SIGTERM)) {
			r.check(n.cmd.Wait())
		}
	}
}

func (r *rig) resumeNodes() {
	for _, n := range r.cluster {
		if r.err() == nil {
			r.startNode(n)
		}
	}
}

// runLifetimes prints the size of the store during ten lifetimes of its messages. In one lifetime,
// a user gets 15 notifications in random categories, and reads a third of them.
func runLifetimes(r *rig, users, seconds int) {
	const steps = 15
	seconds = max(seconds, 1)
	empty, began := r.storeBytes(), time.Now()
	var sizes []float64
	for step := 1; step <= 10*steps && r.err() == nil; step++ {
		sleep(r.ctx, time.Until(began.Add(time.Duration(step*seconds)*time.Second/steps)))
		var keys, ids []string
		inBatches(users, 1000, func(part ...string) {
			keys = append(keys, part...)
			ids = append(ids, r.pushToEach(part, fmt.Sprintf(`,"expire":%d`, seconds))...)
		}, func(i int) string { return categoriesOf(r.grownUser(i))[rand.N(3)] })
		r.each(users, func(i int) {
			if (i+step)%3 == 0 {
				r.postAdmin(inboxPath(keys[i], r.grownUser(i)), fmt.Sprintf(`{"mark":"read","ids":[%q],"seen":%[1]q}`, ids[i]))
			}
		})
		if step%steps == 0 {
			sizes = append(sizes, float64(r.storeBytes()-empty)/float64(users))
		}
	}
	if late := time.Since(began).Seconds() - float64(10*seconds); late > float64(seconds)/2 {
		r.fail(fmt.Errorf("the pushes are %.0f s late; choose fewer users or a longer lifetime", late))
	}
	if r.err() == nil {
		r.note("bytes for each user after each lifetime: %.0f; the tenth is %.2f times the second", sizes, sizes[9]/sizes[1])
	}
}
