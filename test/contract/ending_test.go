package contract

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// An ending is a way in which the access of a user ends.
type ending struct {
	// flaw, if not nil, returns the property of the user's credential that the ending needs.
	flaw func(*cell) flaw
	// before, if not nil, stores further data for the checks of after.
	before func(r *room, cred contract.Credential)
	// end ends the access that cred gives to r.
	end func(r *room, cred contract.Credential, f flaw)
	// settle is not nil if open connections lose their access only a little after end has returned.
	// It waits for as long as the manual lets them keep it.
	settle func(c *cell, f flaw)
	// after, if not nil, makes further checks.
	after func(r *room, cred contract.Credential)
}

// run ends the access of a user who has a client in each of these states, as far as the path has
// them. The states are the names of the checks.
//
//   - new: The client has its credential, and makes its request after the end.
//   - waiting: The client's request waits for a hook, which has decided to allow it.
//   - sent: Neither the key nor the rpc hook gets the data of the waiting client.
//   - idle: The client's request has been accepted.
//   - busy: Like idle, but another request on the same connection waits for a hook.
//   - again: The idle client repeats its request, on the same connection if it still has one.
func (e ending) run(c *cell) {
	r, f := c.openRoom(), flaw{}
	if e.flaw != nil {
		f = e.flaw(c)
	}
	cred := r.credential(c.kind, f)
	fresh, idle := r.client(cred), r.admit(r.client(cred))
	busy, releaseBusy := r.startBusyClient(cred)
	waiting, releaseWaiting := r.startWaitingClient(cred)

	if e.before != nil {
		e.before(r, cred)
	}
	c.whileFull(func() { e.end(r, cred, f) })
	c.check("new", func() string { return r.findAccess(fresh, fresh.Ask()) })
	// If the ending takes a moment, the clients must lose their access before the marker is pushed.
	// Only the marker can show that a notification has ended.
	settles := e.settle != nil && c.path.Kind != contract.Notification
	if settles {
		e.settle(c, f)
		c.check("idle", func() string { return c.awaitLoss(idle) })
		if !c.path.IsLive() {
			releaseBusy() // The client must be able to ask.
		}
		if busy != nil {
			c.check("busy", func() string { return c.awaitLoss(busy) })
		}
	}

	// The witness shows that the key still works for others, and that the marker has been
	// delivered.
	if witness := r.admit(r.newUser()); c.path.IsLive() {
		r.expectDelivery(witness, r.pushMarker())
	}
	if c.path.IsLive() && (!settles || c.path.Kind == contract.Notice) {
		c.check("idle", func() string { return c.findDelivery(idle, r.latest) })
	}
	releaseWaiting()
	if waiting != nil {
		c.check("waiting", func() string { return r.findAccess(waiting, waiting.Answer()) })
		if c.path.Right == "publish" {
			c.check("sent", func() string { return r.findPayload(waiting) })
		}
	}
	if busy != nil && !settles {
		c.check("busy", func() string { return r.findBusyAccess(busy, releaseBusy) })
	}
	c.check("again", func() string { return r.findAccess(idle, idle.Ask()) })
	if e.after != nil {
		e.after(r, cred)
	}
}

// startBusyClient returns an admitted client with a request for another key, which waits for the
// subscribe hook until release is called. The client is nil if the path cannot be busy.
func (r *room) startBusyClient(cred contract.Credential) (client *contract.Client, release func()) {
	if !r.c.path.CanBeBusy() {
		return nil, func() {}
	}
	otherKey := "hook:busy-" + cred.User
	hold := r.c.site.hooks.hold(r.c.t, subject{"subscribe", otherKey})
	client = r.admit(r.client(cred))
	client.Occupy(otherKey)
	r.c.awaitHook(hold, client)
	return client, hold.release
}

// startWaitingClient returns a client whose request waits for a hook until release is called. The
// client is nil if no hook decides about cred.
func (r *room) startWaitingClient(cred contract.Credential) (client *contract.Client, release func()) {
	if hookOf(cred).hook == "" {
		return nil, func() {}
	}
	hold := r.c.site.hooks.hold(r.c.t, hookOf(cred))
	client = r.client(cred)
	client.Payload = rand.Text()
	client.Send()
	r.c.awaitHook(hold, client)
	return client, hold.release
}

func (c *cell) awaitHook(h *hold, client *contract.Client) {
	c.t.Helper()
	if !testkit.Poll(h.isAsked.Load) {
		c.t.Fatalf("the node does not ask the hook; the client has got %s", client)
	}
}

// awaitLoss returns a fault unless the client's subscription ends, or its requests begin to fail.
func (c *cell) awaitLoss(client *contract.Client) string {
	hasLost := client.HasEnded
	if !c.path.IsLive() {
		hasLost = func() bool { return !client.Ask() }
	}
	if !testkit.Poll(hasLost) {
		return fmt.Sprintf("the client keeps its access, and has got %s", client)
	}
	return ""
}

// findDelivery returns a fault if a live client gets the marker.
func (c *cell) findDelivery(client *contract.Client, marker contract.Message) string {
	c.t.Helper()
	// A phone gets notifications without content if its user merely lacks a token for the key.
	isExpelled := slices.Contains([]string{"ban", "removal", "erasure"}, strings.Split(c.name, "/")[0])
	hasMarker := func() bool { return client.Has(marker.Text) || isExpelled && client.IsNotified(marker) }
	// Notices have their own lists of recipients, so they could continue after a subscription's end.
	if c.path.Kind != contract.Notification && c.gets(client, marker) || c.path.Kind != contract.Subscription && c.happensWrongly(hasMarker) {
		return fmt.Sprintf("the client gets the later message %s: %s", marker.Text, client)
	}
	return ""
}

// findPayload returns a fault if the node has passed on a client's data. A closed connection does
// not rule that out.
func (r *room) findPayload(client *contract.Client) string {
	if r.c.happensWrongly(func() bool {
		_, isCalled := r.c.site.hooks.calls.Load(strconv.Quote(client.Payload))
		return isCalled || strings.Contains(r.c.callAdmin("GET", "/v1/keys/"+r.key+"/messages", "").Body, client.Payload)
	}) {
		return fmt.Sprintf("the node passes on the data of the client, which has got %s", client)
	}
	return ""
}

// findBusyAccess returns a fault if a busy client gets the marker, or if the node accepts a request
// that has waited behind the client's other request.
func (r *room) findBusyAccess(client *contract.Client, release func()) string {
	if r.c.path.IsLive() {
		release()
		return r.c.findDelivery(client, r.latest)
	}
	client.Send()
	release()
	return r.findAccess(client, client.Answer())
}

// runRacing ends the access of a user whose clients are just subscribing.
func (e ending) runRacing(c *cell) {
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	clients := make([]*contract.Client, 8)
	for i := range clients {
		clients[i] = r.client(cred)
		clients[i].Send()
	}
	if !clients[0].Answer() {
		c.t.Fatalf("a client with access is refused, and has got %s", clients[0])
	}
	e.end(r, cred, flaw{})

	accepted := slices.DeleteFunc(clients[1:], func(client *contract.Client) bool { return !client.Answer() })
	marker := r.push()
	for _, client := range accepted {
		c.check("idle", func() string { return c.findDelivery(client, marker) })
	}
}

// racing returns the scenario of runRacing.
func racing(kinds contract.CredentialKind, e ending) scenario {
	return scenario{name: "racing", kinds: kinds, applies: keepsItsConnection, run: e.runRacing}
}

// runStalled ends the access of a subscriber that has stopped reading, and whose socket is full.
func (e ending) runStalled(c *cell) {
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	client := r.client(cred)
	client.Stall()
	r.admit(client)
	r.pushWith("", largeMessageBytes)
	e.end(r, cred, flaw{})
	marker := r.push()
	client.Resume()
	c.check("stalled", func() string { return c.findDelivery(client, marker) })
}

// tokenLifetime is long enough for a busy machine to admit the clients of a cell.
const tokenLifetime = testkit.WaitTimeout

// gracePeriod is the time for which a Centrifuge connection outlasts its JWT.
const gracePeriod = 25 * time.Second

// expiry lets the credential expire. If ofUserToken is true, the connection JWT expires instead of
// the consent of the hook.
func expiry(ofUserToken bool) ending {
	// Tokens name whole seconds, and the node may round its timers up to the next one.
	over := func(f flaw) time.Time {
		return time.Unix(max(f.expires.Unix(), f.userExpires.Unix())+1, 0)
	}
	return ending{
		flaw: func(*cell) flaw {
			if ofUserToken {
				return flaw{userExpires: time.Now().Add(tokenLifetime)}
			}
			return flaw{expires: time.Now().Add(tokenLifetime)}
		},
		end: func(r *room, _ contract.Credential, f flaw) { r.c.awaitTime(over(f)) },
		settle: func(c *cell, f flaw) {
			if c.path.Protocol == contract.Centrifuge && (ofUserToken || c.kind == contract.UserJWT) {
				c.awaitTime(over(f).Add(gracePeriod))
			}
		},
	}
}

// disuse lets a registered token expire, which happens when its clients send nothing.
func disuse() ending {
	return ending{
		flaw: func(*cell) flaw { return flaw{lifetime: tokenLifetime} },
		end: func(r *room, _ contract.Credential, f flaw) {
			r.c.awaitTime(time.Now().Add(f.lifetime + 2*time.Second))
		},
		settle: func(*cell, flaw) {},
	}
}

// sendExpiredToken sends a registered token that has expired before its first use.
func sendExpiredToken(c *cell) {
	r := c.openRoom()
	r.admit(r.client(r.credential(c.kind, flaw{})))
	client := r.client(r.credential(c.kind, flaw{lifetime: time.Second}))
	c.awaitTime(time.Now().Add(2 * time.Second))
	c.check("new", func() string { return r.findAccess(client, client.Ask()) })
}

// byReload is an ending by the scenario's event, which is a reload.
func byReload(of func(*cell) flaw) ending {
	return ending{
		flaw:   of,
		end:    func(r *room, _ contract.Credential, _ flaw) { r.c.awaitEvent() },
		settle: func(*cell, flaw) {},
	}
}

func signedWithOldSecret(c *cell) flaw {
	if c.kind == contract.Signature {
		return flaw{appKey: oldAppKey, secret: oldAppSecret}
	}
	return flaw{secret: oldJWTSecret}
}

// withOldAppKey lets a reload end the access of a Pusher client, to which namespaces do not apply.
func withOldAppKey(c *cell) flaw {
	if c.kind == contract.Signature {
		return flaw{appKey: oldAppKey, secret: oldAppSecret}
	}
	return flaw{}
}

func revokeToken(r *room, cred contract.Credential, _ flaw) {
	r.c.callAdmin("DELETE", "/v1/keys/"+r.key+"/tokens", fmt.Sprintf(`{"token":%q}`, cred.KeyToken))
}

// The functions ban, remove and erase follow the steps in docs/features/users.md.

func ban(r *room, cred contract.Credential, _ flaw) {
	if cred.Kind == contract.ConnectHook { // A ban does not overrule this hook.
		r.c.refuseInHook(cred)
	}
	// This call takes a second.
	r.c.pause(func() { r.c.callAdmin("DELETE", "/v1/users/"+userOf(cred)+"/tokens", "") })
}

func remove(r *room, cred contract.Credential, f flaw) {
	unsubscribe(r, cred, f)
	r.c.callAdmin("DELETE", "/v1/keys/"+r.key+"/receipts?user="+userOf(cred), "")
}

func unsubscribe(r *room, cred contract.Credential, _ flaw) {
	r.c.refuseInHook(cred)
	r.c.callAdmin("POST", "/api/unsubscribe", fmt.Sprintf(`{"user":%q,"channel":%q}`, userOf(cred), r.key))
}

func erase(r *room, cred contract.Credential, _ flaw) {
	r.users = slices.DeleteFunc(r.users, func(user string) bool { return user == cred.User })
	if r.c.site.outbox != nil {
		r.c.sql("SELECT gopush.push($1, $2::text, '1h'), gopush.schedule($1, $2::text, now() + '1h', expire => '1h')", personalKey(cred), personalText)
	}
	r.c.callAdmin("DELETE", "/v1/users/"+userOf(cred), "")
}

const (
	personalPrefix  = "personal:#"
	personalSetting = `personal_key_prefix = "` + personalPrefix + `"`
	personalText    = `"personal"`
)

// personalKey returns the key of the messages for the user of cred.
func personalKey(cred contract.Credential) string {
	if cred.Kind == contract.Signature {
		return contract.PusherPrefix + "#server-to-user-" + cred.User
	}
	return personalPrefix + cred.User
}

// prepareErasure gives the personal key a message and a scheduled push.
func prepareErasure(r *room, cred contract.Credential) {
	if r.c.path.IsCharged && r.findTraces(cred, "messages", "receipts", "groups", "webpush") == "" {
		r.c.t.Fatal("no list of the key names the user, so the test could not see what remains")
	}
	for _, options := range []string{"?expire=3600", "?expire=3600&delay=3600"} {
		r.c.callAdmin("POST", "/v1/push/"+url.PathEscape(personalKey(cred))+options, personalText)
	}
}

// checkRemains checks that the store has forgotten an erased user.
func checkRemains(r *room, cred contract.Credential) {
	r.c.check("remains", func() string { return r.findTraces(cred, "receipts", "groups", "webpush") })
	r.c.check("phones", func() string {
		if a := r.c.callAdmin("GET", "/v1/users/"+userOf(cred)+"/phones", ""); !strings.Contains(a.Body, "[]") {
			return "the user still has " + a.Body
		}
		return ""
	})
	r.c.check("last-seen", func() string {
		if a := r.c.callAdmin("GET", "/v1/users/"+userOf(cred), ""); !strings.Contains(a.Body, `"last_seen":null`) {
			return "the node still knows when it has seen the user: " + a.Body
		}
		return ""
	})
	r.c.awaitOutbox(personalKey(cred))
	r.c.check("personal-key", func() string { return r.c.findInList(personalKey(cred), "messages", personalText) })
	r.c.check("scheduled", func() string { return r.c.findInList(personalKey(cred), "scheduled", personalText) })
}
