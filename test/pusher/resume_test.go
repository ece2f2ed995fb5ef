package pusher

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

const resumeForAnHour = `resume = "1h"`

// acknowledge answers the ping that follows an event, and waits until the server has the answer.
func (c *client) acknowledge() {
	c.t.Helper()
	if f := c.read(); f.Event != "pusher:ping" {
		c.t.Fatalf("got %+v, want a ping", f)
	}
	c.send("pusher:pong", struct{}{})
	c.sync()
}

func TestNothingIsReplayedByDefault(t *testing.T) {
	t.Parallel()
	// The second prefix names no device, so all clients behind a proxy can share it.
	for prefix, setting := range map[string]string{"/s/page": "", "/proxy": resumeForAnHour} {
		n := startApp(t, setting)
		connect(t, n, prefix).subscribe("a")
		push(n, "a", "1")
		c := connect(t, n, prefix)
		c.subscribe("a")
		push(n, "a", "2")
		if f := c.expectEvents("a", "2"); f.ID != "" {
			t.Errorf("the event has the ID %q without resume_from_id", f.ID)
		}
	}
}

func TestDeviceGetsWhatItHasNotAcknowledged(t *testing.T) {
	testkit.ForEachStore(t, []string{"memory", "pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		n := testkit.StartNode(t, append(configFlags(t, appConfig(resumeForAnHour)), store...)...)
		open := func(page string) *client {
			c := connect(t, n, "/proxy/s/"+page)
			c.subscribe("private-a")
			return c
		}
		push(n, "private-a", "0") // This event precedes the first subscription.
		c := open("page")
		push(n, "private-a", "1")
		c.expectEvents("private-a", "1")
		c.acknowledge()
		push(n, "private-a", "2")
		c.expectEvents("private-a", "2")
		c.drop()
		push(n, "private-a", "3")

		open("other-page").sync()
		unsigned := connect(t, n, "/s/page")
		unsigned.send("pusher:subscribe", map[string]string{"channel": "private-a"})
		unsigned.expectRefusal("private-a", "KEY:SIGNATURE")

		c = open("page")
		c.expectEvents("private-a", "2", "3")
		c.acknowledge()
		c.send("pusher:unsubscribe", map[string]string{"channel": "private-a"})
		c.sync()
		push(n, "private-a", "4")
		c.subscribe("private-a")
		push(n, "private-a", "5")
		c.expectEvents("private-a", "5")
	})
}

func TestFirstPositionSurvivesCrash(t *testing.T) {
	t.Parallel()
	flags := configFlags(t, appConfig(resumeForAnHour))
	n := testkit.StartNode(t, flags...)
	connect(t, n, "/s/page").subscribe("a")
	n = n.Restart(flags...)
	missed := testkit.NumberRange(1, 300)
	push(n, "a", missed...)
	c := connect(t, n, "/s/page")
	c.subscribe("a")
	c.expectEvents("a", missed...)
}

func TestDeviceGetsGapOnce(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour, "[[namespace]]", `prefix = "pusher:1:"`, "max_stored = 1")
	openPage(t, n, "/s/page").drop()
	push(n, "a", "1", "2")
	c := openPage(t, n, "/s/page")
	c.expect("pusher:gap", "a", "{}")
	c.expectEvents("a", "2")
	c.acknowledge()
	openPage(t, n, "/s/page").sync()
}

func TestDeviceWithoutRoomGetsGap(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(configFlags(t, appConfig(resumeForAnHour)), "--client-store-bytes", "1")...)
	for page := 0; ; page++ {
		c := connect(t, n, "/s/"+mustJSON(page))
		c.subscribe("a")
		c.send("pusher:ping", struct{}{})
		if f := c.next(); f.Event == "pusher:gap" {
			c.expect("pusher:pong", "", "{}")
			push(n, "a", "1")
			c.expectEvents("a", "1")
			return
		}
		c.drop()
		if page == 2000 {
			t.Fatal("the store takes any number of positions")
		}
	}
}

// pageLoadedAt returns the option wsPath of the manual, for a page that was loaded at the given
// time.
func pageLoadedAt(at time.Time) string { return fmt.Sprintf("/s/%d-%s", at.UnixMilli(), rand.Text()) }

// openPage connects with the given wsPath, and subscribes to the channel "a".
func openPage(t *testing.T, n *testkit.Node, page string) *client {
	t.Helper()
	c := connect(t, n, page)
	c.subscribe("a")
	return c
}

func TestPageGetsGapAfterItsPositionHasExpired(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour)
	push(n, "a", "1")
	page := pageLoadedAt(time.Now().Add(-4 * 24 * time.Hour))
	unlucky := connect(t, n, page)
	unlucky.isMute = true
	unlucky.subscribe("a")
	unlucky.drop() // The page has not read its gap event, so it gets another one.

	c := openPage(t, n, page)
	c.expect("pusher:gap", "a", "{}")
	c.acknowledge()
	c.drop()
	push(n, "a", "2")
	openPage(t, n, page).expectEvents("a", "2")
}

func TestPageGetsGapAfterRestartOfMemoryStore(t *testing.T) {
	t.Parallel()
	flags := append(configFlags(t, appConfig(resumeForAnHour)), "--store", "memory")
	n := testkit.StartNode(t, flags...)
	testkit.WaitOut(t, time.Millisecond) // The time of a page is rounded down.
	page := pageLoadedAt(time.Now())
	openPage(t, n, page).sync()
	push(n, "a", "1")
	n = n.Restart(flags...)
	openPage(t, n, page).expect("pusher:gap", "a", "{}")
	openPage(t, n, pageLoadedAt(time.Now())).sync()
}

func TestPageGetsGapRightAfterRedisWasEmptied(t *testing.T) {
	t.Parallel()
	redis := testkit.StartStore(t)
	n := testkit.StartNode(t, append(configFlags(t, appConfig(resumeForAnHour)), "--store", "redis", "--redis.address", redis.Addr)...)
	admin := goredis.NewClient(&goredis.Options{Addr: redis.Addr})
	defer admin.Close()
	for _, page := range []string{"/s/page", pageLoadedAt(time.Now())} {
		openPage(t, n, page).drop()
		if err := admin.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		openPage(t, n, page).expect("pusher:gap", "a", "{}")
	}
}

func TestDrainRepeatsNothing(t *testing.T) {
	t.Parallel()
	cluster := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: configFlags(t, appConfig(resumeForAnHour))})
	leaving, staying := cluster.Members[0].Node, cluster.Members[1].Node
	c := connect(t, leaving, "/s/page")
	c.subscribe("a")
	push(staying, "a", "1")
	c.expectEvents("a", "1")
	c.isMute = true // With the first ping unanswered, only the drain can send the second one.
	push(staying, "a", "2")
	c.expectEvents("a", "2")

	leaving.Drain("POST", http.StatusOK)
	if f := c.read(); f.Event != "pusher:ping" {
		t.Fatalf("got %+v, want a ping", f)
	}
	c.send("pusher:pong", struct{}{})
	c.send("pusher:pong", struct{}{})
	c.expectClose(4200)
	push(staying, "a", "3")
	c = connect(t, staying, "/s/page")
	c.subscribe("a")
	c.expectEvents("a", "3")
}

func TestDrainDoesNotWaitForever(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour)
	c := connect(t, n, "/s/page")
	c.subscribe("a")
	push(n, "a", "1")
	c.expectEvents("a", "1")
	c.isMute = true
	n.Drain("POST", http.StatusOK)
	c.expectClose(4200)
}

func TestResumeFromID(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour, "resume_from_id = true")
	resume := func(id string) *client {
		c := connect(t, n, "")
		c.send("gopush:resume", map[string]any{"ids": map[string]string{"a": id, "unused": id}})
		c.subscribe("a")
		return c
	}
	push(n, "a", "0")
	start := connect(t, n, "").subscribe("a")
	push(n, "a", "1", "2")
	c := resume(start.ID)
	first := c.expectEvents("a", "1")
	c.expectEvents("a", "2")

	c = resume(first.ID)
	second := c.expectEvents("a", "2")
	c.send("pusher:unsubscribe", map[string]string{"channel": "a"})
	c.subscribe("a")
	c.sync()

	push(n, "a", "3")
	id, _ := message.ParseID(second.ID)
	n.DeleteMessages(appPrefix+"a", id)
	c = resume(first.ID)
	gap := c.expect("pusher:gap", "a", "{}")
	c.expectEvents("a", "3")
	resume(gap.ID).expectEvents("a", "3")
}

func TestPongCancelsWakeUp(t *testing.T) {
	t.Parallel()
	woken := make(chan []string, 16)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var batch struct {
			Events []struct {
				Type  string
				Users []string
			}
		}
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &batch) // The test fails below if no event can be read.
		for _, e := range batch.Events {
			if e.Type == "message.unacknowledged" {
				woken <- e.Users
			}
		}
	}))
	defer backend.Close()
	flags := configFlags(t, appConfig(resumeForAnHour, "[[namespace]]", `prefix = "pusher:1:"`, `wake_after = "3s"`))
	n := testkit.StartNode(t, append(flags, "--webhook.url", backend.URL, "--webhook.secret", "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")...)

	// pusher-js may subscribe before or after it has signed in.
	var present []*client
	var want []string
	for i, id := range testkit.NumberRange(0, 7) {
		prefix := ""
		if i&1 != 0 {
			prefix = "/s/" + id
		}
		c := connect(t, n, prefix)
		if i&2 != 0 {
			c.subscribe("a")
		}
		c.signIn(`{"id":"` + id + `"}`)
		if i&2 == 0 {
			c.subscribe("a")
		}
		if i&4 != 0 {
			c.drop()
			want = append(want, appPrefix+id)
		} else {
			present = append(present, c)
		}
	}
	push(n, "a", "1")
	for _, c := range present {
		c.expectEvents("a", "1")
		c.acknowledge()
	}
	select {
	case users := <-woken:
		slices.Sort(users)
		if !slices.Equal(users, want) {
			t.Errorf("the users %q are woken, want %q", users, want)
		}
	case <-time.After(testkit.WaitTimeout):
		t.Fatal("nobody is woken")
	}
}

// triggerForOthers sends the event "e" through the signed API to everybody but one socket.
func triggerForOthers(n *testkit.Node, channel, data, socketID string) {
	n.T.Helper()
	const path = "/apps/1/events"
	body := mustJSON(map[string]string{"name": "e", "channel": channel, "data": data, "socket_id": socketID})
	query := fmt.Sprintf("auth_key=%s&auth_timestamp=%d&auth_version=1.0&body_md5=%x", appKey, time.Now().Unix(), md5.Sum([]byte(body)))
	query += "&auth_signature=" + signText(appSecret, "POST\n"+path+"\n"+query)
	if got := testkit.DoHTTP(n.T, "POST", n.PublicURL(path+"?"+query), body, "Content-Type", "application/json"); got.Status != http.StatusOK {
		n.T.Fatalf("trigger: %d %s", got.Status, got.Body)
	}
}

func TestReplayLeavesOutOwnEvents(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour, "resume_from_id = true")
	withPath, withIDs := connect(t, n, "/s/page"), connect(t, n, "")
	withPath.subscribe("a")
	withPath.drop()
	start := withIDs.subscribe("a")
	triggerForOthers(n, "a", "from path", withPath.socketID)
	triggerForOthers(n, "a", "from IDs", withIDs.socketID)
	push(n, "a", "1")
	withIDs.expectEvents("a", "from path", "1")

	c := connect(t, n, "/s/page")
	if c.socketID == withPath.socketID {
		t.Errorf("the socket ID %s is used again", c.socketID)
	}
	c.subscribe("a")
	c.expectEvents("a", "from IDs", "1")

	c = connect(t, n, "")
	c.send("gopush:resume", map[string]any{"ids": map[string]string{"a": start.ID}, "sockets": []string{withIDs.socketID}})
	c.subscribe("a")
	c.expectEvents("a", "from path", "1")
}
