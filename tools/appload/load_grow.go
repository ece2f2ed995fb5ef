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

// runGrow measures the size of the store with the given number of users.
func runGrow(r *rig, users, _ int) {
	const usersAtOnce = 200
	empty := r.storeBytes()
	for added := 0; added < users && r.err() == nil; {
		var names []string
		for ; added < users && len(names) < usersAtOnce; added++ {
			names = append(names, r.grownUser(added))
		}
		r.addUsers(names)
	}

	// The profile blocks Redis, and only a stop writes all data of the embedded store to tables.
	r.stopNodes()
	defer r.resumeNodes()
	bytes := r.storeBytes() - empty
	r.note("%d users take %.1f MB, or %d bytes each", users, float64(bytes)/1e6, bytes/int64(users))
	r.printProfile(users)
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
		ids[n] = r.pushToEach(keys)
	}
	r.each(len(keys), func(i int) {
		r.postAdmin(inboxPath(keys[i], users[i/3]), fmt.Sprintf(`{"mark":"read","ids":[%q,%q],"seen":%q}`, ids[0][i], ids[1][i], ids[3][i]))
	})
	r.push(reminders...)
}

// pushToEach pushes an oldMessage to each key, and returns the IDs.
func (r *rig) pushToEach(keys []string) (ids []string) {
	var messages []string
	for _, key := range keys {
		messages = append(messages, oldMessage(key, ""))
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

func (r *rig) stopNodes() {
	for _, n := range r.cluster {
		if r.err() == nil && r.check(n.cmd.Process.Signal(syscall.SIGTERM)) {
			<-n.exited
			if !n.cmd.ProcessState.Success() {
				r.fail(fmt.Errorf("the node %s has ended with %v", n.name, n.cmd.ProcessState))
			}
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
