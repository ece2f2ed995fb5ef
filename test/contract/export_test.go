package contract

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/store"
	"gopush/internal/store/itemsets"
	redisstore "gopush/internal/store/redis"
	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/testenv"
)

// erasedUser is the ID of both an ordinary user and a Pusher user.
const erasedUser = "zelda4711"

// The user takes every path, in a room and in the personal key, and the backend uses every option
// of a push. The store is full during the erasure.
func TestErasureLeavesOnlyListedData(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	lines := personalSetting + "\nmax_devices_per_user = 100\nevents_grace = \"100ms\""
	w := startSite(t, settings{store: inRedis, hasEvents: true, hasWebhook: true, hasOutbox: true, lines: lines})
	expectListedSets := w.watchSets(t)
	backend := &cell{t: t, site: w}
	// The user returns from a sign-out.
	backend.callAdmin("DELETE", "/v1/users/"+erasedUser+"/tokens", "")
	for _, p := range contract.Paths() {
		(&cell{t: t, site: w, path: p, kind: firstKind(p, 0)}).takePath()
	}
	backend.useOptionsOfPushes(personalPrefix + erasedUser)
	before := strings.Join(w.findUnlistedTraces(t, erasedUser), "\n")
	for _, set := range []string{"api:version", "phones", "receipts:key", "schedule:jobs", "wake:deadlines", "wake:records", "webpush:key"} {
		if !strings.Contains(before, "item of "+set) {
			t.Errorf("before the erasure, the search does not find the user in %s", set)
		}
	}

	w.fillStore()
	for _, user := range []string{erasedUser, contract.PusherPrefix + erasedUser} {
		backend.callAdmin("DELETE", "/v1/users/"+user, "")
	}
	w.enlargeStore()
	var traces []string
	if !testkit.Poll(func() bool { traces = w.findUnlistedTraces(t, erasedUser); return len(traces) == 0 }) {
		t.Errorf("the store has the erased user's ID where the manual does not say so:\n%s", strings.Join(traces, "\n"))
	}
	expectListedSets()
}

// takePath lets erasedUser make the request of the cell's path.
func (c *cell) takePath() {
	rooms := []*room{c.openRoom()}
	if c.path.Protocol != contract.Pusher && !c.path.UsesStreams && c.path.Prepare == nil {
		rooms = append(rooms, c.newRoomAt(personalPrefix+erasedUser).fill())
	}
	for i, r := range rooms {
		client := r.client(r.credential(c.kind, flaw{user: erasedUser}))
		if i == 0 {
			r.admit(client)
		} else {
			client.Ask() // The personal key does not give every right.
		}
		client.Disconnect()
		if c.path.EnablesWakeUps {
			r.pushWith("3600&wake_after=1", 0)
		}
	}
}

// useOptionsOfPushes pushes to key in every way. One notification gets a ticket, and one keeps
// failing.
func (c *cell) useOptionsOfPushes(key string) {
	phones, path := c.site.phones, url.PathEscape(key)
	for _, app := range []string{"expo", "android"} {
		c.callAdmin("POST", "/v1/users/"+erasedUser+"/phones", fmt.Sprintf(`{"app":%q,"token":%q}`, app, testkit.PhoneToken(app, erasedUser)))
	}
	phones.Fail(testkit.PhoneToken("android", erasedUser), 503, "UNAVAILABLE")
	first := c.node().PushID(path, "1", "")
	for _, options := range []string{"edit=" + first, "replace=a", "replace=a", "delay=3600&schedule=a", "delay=7200&schedule=a", "wake_after=3600", "wake_after=1"} {
		c.callAdmin("POST", "/v1/push/"+path+"?"+options, `{"title":"hello"}`)
	}
	c.callAdmin("POST", "/api/publish", fmt.Sprintf(`{"channel":%q,"data":1,"version":1}`, key))
	c.callAdmin("POST", "/api/publish", fmt.Sprintf(`{"channel":%q,"data":1,"skip_history":true,"idempotency_key":"a"}`, key))
	c.node().RegisterToken(path, fmt.Sprintf(`{"user":%q}`, erasedUser))
	c.sql("SELECT gopush.push($1, '1'::text), gopush.schedule($1, '1'::text, now() + '1 day')", key)
	c.awaitOutbox(key)
	testkit.Eventually(c.t, "the store has Expo's ticket", func() bool {
		return strings.Contains(strings.Join(c.site.findUnlistedTraces(c.t, erasedUser), "\n"), "item of phones:tickets")
	})
}

// checkExport checks that the store has the ID of an erased user only where the manual says.
func checkExport(r *room, cred contract.Credential) {
	r.c.check("export", func() string { return strings.Join(r.c.site.findUnlistedTraces(r.c.t, cred.User), "\n") })
}

// findUnlistedTraces exports the store, and describes the data with the ID of user, except
// for the data that the manual lists.
func (w *site) findUnlistedTraces(t *testing.T, user string) (traces []string) {
	t.Helper()
	source, err := redisstore.OpenSource(redisstore.Config{Addresses: []string{w.redis.Options().Addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	batcher := store.NewBatcher(time.Now(), func(b *store.Batch) error {
		traces = append(traces, describeUnlisted(b)...)
		return nil
	})
	err = source.Export(t.Context(), batcher)
	if err == nil {
		err = batcher.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(traces, func(text string) bool { return !strings.Contains(text, user) })
}

// listedEvent matches the events that may still have the ID of an erased user.
var listedEvent = regexp.MustCompile(`"type":"(user\.offline|key\.occupied|key\.vacated)"`)

// describeUnlisted leaves out the records of keys, idempotency keys, and the senders of messages.
func describeUnlisted(b *store.Batch) (texts []string) {
	for _, it := range b.Items {
		if set, _ := itemsets.Find(it.Set); set.Erasure != itemsets.Kept {
			texts = append(texts, fmt.Sprintf("an item of %s: %q %q", it.Set, it.Name, it.Value))
		}
	}
	for _, token := range b.Tokens {
		texts = append(texts, "a token of "+token.Key)
	}
	for _, k := range b.Keys {
		if len(k.Groups)+len(k.Pending) > 0 {
			texts = append(texts, fmt.Sprintf("the groups of %s: %v %v", k.Key, k.Groups, k.Pending))
		}
		for _, m := range k.Messages {
			if k.Key != events.Key || !listedEvent.Match(m.Payload) {
				texts = append(texts, fmt.Sprintf("a message of %s: %s", k.Key, m.Payload))
			}
		}
	}
	return texts
}

// watchSets makes Redis report its writes, so that short-lived items are seen too. The result fails
// the test if the node has written a set that package itemsets does not list.
func (w *site) watchSets(t *testing.T) (expectListed func()) {
	const channel, prefix, end = "__keyevent@0__:hset", "gopush:h{", "end"
	ctx := t.Context()
	writes := w.redis.Subscribe(ctx, channel)
	t.Cleanup(func() { writes.Close() })
	if _, err := writes.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	if err := w.redis.ConfigSet(ctx, "notify-keyspace-events", "Eh").Err(); err != nil {
		t.Fatal(err)
	}
	names := w.redis.Keys(ctx, prefix+"*").Val()
	return func() {
		err := w.redis.Publish(ctx, channel, end).Err()
		if err != nil {
			t.Fatal(err)
		}
		for name := ""; name != end; names = append(names, name) {
			write, err := writes.ReceiveMessage(ctx)
			if err != nil {
				t.Fatal(err)
			}
			name = write.Payload
		}
		if !slices.Contains(names, prefix+"events:erased}") {
			t.Error("the test has not seen the short-lived item of events:erased")
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			set, isSet := strings.CutPrefix(strings.TrimSuffix(name, "}"), prefix)
			if _, isListed := itemsets.Find(set); isSet && !isListed {
				t.Errorf("the node writes the set %q; add it to package itemsets", set)
			}
		}
	}
}
