package apps

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"gopush/internal/testkit"
)

const (
	devicePhone       = `{"device":"phone"}`
	deviceManualPhone = `{"device":"phone","ack":"manual"}`
	deviceNothing     = "0-0" // the position of a device that has acknowledged nothing
)

func deviceFlags(more ...string) []string {
	return append([]string{
		"--jwt.hmac-secret", testkit.JWTSecret, "--store-timeout", testkit.WaitTimeout.String(), "--namespace",
		`[{"prefix":"in:","subscribe":"everybody"},{"prefix":"in:wake:","wake_after":"1h"},{"prefix":"closed:","subscribe":"token"}]`,
	}, more...)
}

func deviceToken(t *testing.T, user string) string {
	t.Helper()
	return sdkToken(t, fmt.Sprintf(`{"sub":%q}`, user))
}

// devicePush pushes the numbers from first to last, and returns the ID of the last message.
func devicePush(n *testkit.Node, key string, first, last int) (id string) {
	n.T.Helper()
	for _, payload := range testkit.NumberRange(first, last) {
		id = n.PushID(url.PathEscape(key), payload, "")
	}
	return id
}

// devicePosition returns what a user's device has acknowledged in key, or "" if it is not registered.
func devicePosition(n *testkit.Node, key, user, device string) string {
	n.T.Helper()
	type page struct {
		Receipts []struct{ User, Device, Acknowledged string }
	}
	for _, r := range testkit.ParseJSON[page](n.T, testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)+"/receipts"), "")).Receipts {
		if r.User == user && r.Device == device {
			return r.Acknowledged
		}
	}
	return ""
}

func awaitDevicePosition(n *testkit.Node, key, user, device, want string) {
	n.T.Helper()
	got := ""
	if !testkit.Poll(func() bool { got = devicePosition(n, key, user, device); return got == want }) {
		n.T.Fatalf("the device %q of %q has acknowledged %q in %s, want %s", device, user, got, key, want)
	}
}

func expectDevicePosition(n *testkit.Node, key, user, device, want string) {
	n.T.Helper()
	if got := devicePosition(n, key, user, device); got != want {
		n.T.Fatalf("the device %q of %q has acknowledged %q in %s, want %s", device, user, got, key, want)
	}
}

// deviceAck acknowledges over HTTP. The query has the ID, the token and possibly the device.
func deviceAck(n *testkit.Node, key, query string) {
	n.T.Helper()
	if got := testkit.DoHTTP(n.T, "POST", n.PublicURL("/v1/ack/"+key+"?"+query), ""); got.Status != http.StatusOK {
		n.T.Fatalf("acknowledge in %s: %d %s", key, got.Status, got.Body)
	}
}

func deviceReadNotice(key, id string, unread int) string {
	return fmt.Sprintf(`{"read":{"key":%q,"id":%q,"unread":%d}}`, key, id, unread)
}

func TestStreamStartsAfterSavedPosition(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	ann := "token=" + deviceToken(t, "ann")
	open := func(path string, headers ...string) *testkit.HTTPStream {
		return testkit.OpenStream(t, n.Public[0], path, headers...)
	}
	first, second := devicePush(n, "in:a", 1, 1), devicePush(n, "in:a", 2, 2)
	devicePush(n, "in:a", 3, 3)
	devicePush(n, "in:b", 4, 4)
	open("/v1/sub/in:a?device=phone&"+ann).Expect("in:a", "1")
	deviceAck(n, "in:a", "device=phone&id="+second+"&"+ann)

	open("/v1/sub/in:a?device=phone&"+ann).Expect("in:a", "3")
	open("/v1/sub/in:a?device=phone&after="+first+"&"+ann).Expect("in:a", "2")
	open("/v1/sub/in:a?device=tablet&"+ann).Expect("in:a", "1")
	open("/v1/sub/in:a?device=phone&token="+deviceToken(t, "bob")).Expect("in:a", "1")
	both := open("/v1/sub?key=in:a&key=in:b&device=phone&"+ann, "Accept", testkit.EventStreamType)
	if got, want := both.ReadStart(), second+","+deviceNothing; got != want {
		t.Errorf("a stream of two keys starts after %s, want %s", got, want)
	}

	owner, other := "token="+n.RegisterToken("closed:a", ""), "token="+n.RegisterToken("closed:a", "")
	deviceAck(n, "closed:a", "device=phone&id="+devicePush(n, "closed:a", 1, 1)+"&"+owner)
	devicePush(n, "closed:a", 2, 2)
	open("/v1/sub/closed:a?device=phone&"+owner).Expect("closed:a", "2")
	open("/v1/sub/closed:a?device=phone&"+other).Expect("closed:a", "1")

	for query, want := range map[string]int{"device=phone": 403, "device=&" + ann: 400, "device=a%0Ab&" + ann: 400, "device=a&device=b&" + ann: 400} {
		expectPresenceError(t, testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/in:a?"+query), ""), want, map[int]string{403: `"anonymous"`, 400: "device"}[want])
	}
}

func TestStreamsAreToldOfReadMarker(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	ann := "token=" + deviceToken(t, "ann")
	lines := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?device=phone&"+ann)
	events := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?"+ann, "Accept", testkit.EventStreamType)
	plain := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?"+ann)
	bob := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:a?device=phone&token="+deviceToken(t, "bob"))
	otherKey := testkit.OpenStream(t, n.Public[0], "/v1/sub/in:b?device=phone&"+ann)
	events.ReadStart()
	id := devicePush(n, "in:a", 1, 1)
	events.ExpectLine("id: " + id)
	events.Expect("in:a", "1")
	for _, s := range []*testkit.HTTPStream{lines, plain, bob} {
		s.Expect("in:a", "1")
	}

	deviceAck(n, "in:a", "id="+id+"&"+ann)
	lines.ExpectLine(deviceReadNotice("in:a", id, 0))
	events.ExpectLine("event: read")
	events.ExpectLine("data: " + deviceReadNotice("in:a", id, 0))
	devicePush(n, "in:a", 2, 2)
	devicePush(n, "in:b", 3, 3)
	plain.Expect("in:a", "2")
	bob.Expect("in:a", "2")
	otherKey.Expect("in:b", "3")
}
