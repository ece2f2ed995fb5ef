package pusher

import (
	"net/http"
	"testing"
	"time"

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
