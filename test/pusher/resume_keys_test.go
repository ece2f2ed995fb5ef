package pusher

import (
	"net/http"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

func TestPageGetsGapAfterChangeOfPrefix(t *testing.T) {
	t.Parallel()
	flags := configFlags(t, appConfig(resumeForAnHour))
	n := testkit.StartNode(t, flags...)
	testkit.WaitOut(t, time.Millisecond) // The time of a page is rounded down.
	page := pageLoadedAt(time.Now())
	openPage(t, n, page).sync()
	testkit.WriteFile(t, flags[1], []byte(appConfig(resumeForAnHour, `prefix = "other:"`)))
	n.Reload("reloaded")
	openPage(t, n, page).expect("pusher:gap", "a", "{}")
	openPage(t, n, pageLoadedAt(time.Now())).sync()
}

func TestPageGetsNoControlMessageOfAStream(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour)
	openPage(t, n, "/s/page").drop()
	for _, request := range [][2]string{{"PUT", ""}, {"POST", "1"}} {
		a := testkit.DoHTTP(t, request[0], n.AdminURL("/v1/stream/"+appPrefix+"a"), request[1], "Content-Type", "application/json")
		if a.Status >= http.StatusMultipleChoices {
			t.Fatalf("%s: %d %s", request[0], a.Status, a.Body)
		}
	}
	openPage(t, n, "/s/page").expect("message", "a", "1")
}

func TestCacheThatHasLostItsLastEventReportsAMiss(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour, "resume_from_id = true")
	seen := n.PushID(appPrefix+"cache-a", "1", "")
	lost, _ := message.ParseID(n.PushID(appPrefix+"cache-a", "2", ""))
	n.DeleteMessages(appPrefix+"cache-a", lost)

	c := connect(t, n, "")
	c.send("gopush:resume", map[string]any{"ids": map[string]string{"cache-a": seen}})
	c.subscribe("cache-a")
	c.expect("pusher:cache_miss", "cache-a", "{}")
}

func TestChannelThatStoresNothingHasNoPosition(t *testing.T) {
	t.Parallel()
	n := startApp(t, resumeForAnHour, "resume_from_id = true", "[[namespace]]", `prefix = "`+appPrefix+`typing-"`, `expire = "0s"`)
	if f := connect(t, n, "").subscribe("typing-a"); f.ID != "" {
		t.Errorf("the confirmation has the ID %s, want none", f.ID)
	}
}
