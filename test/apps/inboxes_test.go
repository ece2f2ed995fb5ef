package apps

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// initFlags runs "gopush init", and returns the flags for a node with these settings, with the text
// "before" and "after" around them. Only wake_after and the secrets are changed.
func initFlags(t *testing.T, before, after string) []string {
	t.Helper()
	return initFlagsOf(t, testkit.BinaryPath(), before, after)
}

func initFlagsOf(t *testing.T, binary, before, after string) []string {
	t.Helper()
	dir := t.TempDir()
	testkit.RunToEnd(t, exec.Command(binary, "init", "--dir", dir))
	file := filepath.Join(dir, "gopush.toml")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	// Some tests pass the file to an earlier release, which does not know {config_dir}.
	adapt := strings.NewReplacer(`"30s"`, `"1s"`, "api_keys_on_loopback = true", "", "{config_dir}", filepath.ToSlash(dir))
	testkit.WriteFile(t, file, []byte(before+adapt.Replace(string(text))+after))
	testkit.WriteFile(t, filepath.Join(dir, "jwt-secret"), []byte(testkit.JWTSecret))
	testkit.WriteFile(t, filepath.Join(dir, "api-keys"), []byte("backend:"+initAPIKey))
	return []string{"--config", file, "--store-timeout", testkit.WaitTimeout.String(), "--webpush.timeout", "5m"}
}

const initAPIKey = "the-api-key-of-a-node-from-gopush-init"

func startInboxNode(t *testing.T, flags ...string) phoneNode {
	t.Helper()
	s := testkit.StartPhoneServices(t)
	return phoneNode{testkit.StartNode(t, slices.Concat(initFlags(t, "", ""), s.Flags(), flags)...), s}
}

// startReleasedInboxNode starts a node with the namespaces that "gopush init" wrote in 0.6.0, which
// declare each category.
func startReleasedInboxNode(t *testing.T) phoneNode {
	t.Helper()
	return startInboxNode(t,
		"--namespace", `{"prefix":"inbox:","inbox":true,"require_owner":true,"expire":"90d","wake_after":"1s"}`,
		"--namespace", `{"prefix":"inbox:likes#"}`,
		"--namespace", `{"prefix":"inbox:comments#"}`,
		"--namespace", `{"prefix":"news:","inbox":true,"subscribe":"users","expire":"90d","wake_after":"1s"}`)
}

// awaitScreen waits until a phone shows exactly the given sorted texts.
func (n phoneNode) awaitScreen(p mockPhone, want ...string) {
	n.T.Helper()
	var got []string
	if !testkit.Poll(func() bool {
		got = nil
		isShown := map[string]bool{}
		for _, sent := range slices.Backward(n.services.For(p.token)) {
			if !isShown[sent.CollapseID] {
				got, isShown[sent.CollapseID] = append(got, sent.Body), true
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}) {
		n.T.Fatalf("the phone shows %q, want %q", got, want)
	}
}

func TestEachMessageOfAnInboxIsANotification(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		n := startInboxNode(t, store...)
		ada, ben := n.newPhone("ios", "ada"), n.newPhone("expo", "ben")
		var pushes []string
		for i := range 8 {
			pushes = append(pushes, fmt.Sprintf(`{"key":"inbox:#ben","payload":"text %d","wake_after":3}`, i))
		}
		n.admin("POST", "/v1/push", `{"messages":[`+strings.Join(pushes, ",")+`]}`, "")
		n.Push("inbox:%23ada", `"1 like"`, "?replace=likes")
		n.Push("inbox:%23ada", `"2 likes"`, "?replace=likes")
		id := n.PushID("inbox:%23ada", `{"text":"dentist","url":"/visits/7"}`, "?wake_after=3")
		acknowledgeForWebPush(n.Node, "inbox:%23ada", signUserJWT(t, "ada"), id)
		n.Push("inbox:%23ada", `"invoice"`, "") // Its earlier deadline must not cover the dentist.
		n.awaitScreen(ada, "2 likes", "dentist", "invoice")
		n.Push("inbox:%23ada", `"3 likes"`, "?replace=likes")
		n.awaitScreen(ada, "3 likes", "dentist", "invoice")
		if sent := fmt.Sprint(n.services.For(ada.token)); !strings.Contains(sent, "/visits/7") || strings.Count(sent, `"body":"2 likes"`) != 1 {
			t.Errorf("the phone has got %s, want the link, and the second version once", sent)
		}
		n.awaitStory("ada", "Not seen, although a device has received it; the push service accepted it for the phone")
		n.awaitScreen(ben, "text 3", "text 4", "text 5", "text 6", "text 7")
		testkit.Eventually(t, "a burst has hidden three messages", func() bool {
			return strings.Count(n.awaitStory("ben", "burst"), "newest five") == 3
		})
		n.admin("POST", "/v1/keys/news:all/inbox?user=ada", `{"mute":true}`, "9999")
		n.awaitStory("ada", "9999")
		n.admin("DELETE", "/v1/users/ada", "", "")
		if got := n.admin("GET", "/v1/keys/news:all/inbox?user=ada", "", ""); strings.Contains(got, "9999-") {
			t.Errorf("the mute has survived the erasure: %s", got)
		}
	})
}

func TestBrowserKeepsEachMessageOfAnInbox(t *testing.T) {
	t.Parallel()
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s, "--namespace", `[{"prefix":"k","inbox":true}]`)...)
	b := subscribeWebPush(n, s, signUserJWT(t, "ada"), "k")
	var tags, topics []string
	for i, name := range []string{"a", "b", "a"} {
		n.Push("k", "1", "?expire=3600&wake_after=1&replace="+name)
		got := b.Await(i + 1)[i]
		_, tag, _ := strings.Cut(got.Text, `"tag":`)
		tags, topics = append(tags, tag), append(topics, got.Header.Get("Topic"))
	}
	for _, got := range [][]string{tags, topics} {
		if got[0] == got[1] || got[0] != got[2] {
			t.Errorf("got %q, want only the first and the last to be equal", got)
		}
	}
}

func TestCategoryIsAPersonalKey(t *testing.T) {
	t.Parallel()
	s := testkit.StartPhoneServices(t)
	n := phoneNode{testkit.StartNode(t, append(initFlags(t, "events = true\n", ""), s.Flags(`"badge":true`)...)...), s}
	phone := n.newPhone("ios", "ada", "news:all")
	for _, key := range []string{"inbox:%23ada", "inbox:comments%23ada", "news:all"} {
		n.Push(key, `"quiet"`, "?wake_after=0")
	}
	n.Push("inbox:likes%23ada", `"like"`, "")
	n.Push("inbox:likes%23ada,ben", `"other"`, "")
	for i, want := range []int{3, 2} {
		if got := s.Await(t, phone.token, i+1)[i]; got.Badge == nil || *got.Badge != want {
			t.Errorf("the phone gets %s, want the badge %d", got.JSON, want)
		}
		n.enrol("ada", "inbox:comments#ada")
	}
	testkit.Eventually(t, "an event names the user without a phone", func() bool { return strings.Contains(n.events(), `"users":["ada,ben"]`) })
	for user, status := range map[string]int{"ada,ben": 200, "ada": 403, "ben": 403} {
		n.send("GET", n.PublicURL("/v1/ack/inbox:likes%23ada,ben?token="+signUserJWT(t, user)), "", status, "")
	}
	n.Push("inbox:likes%23ada", "1", "?delay=3600&schedule=later")
	n.admin("DELETE", "/v1/keys/inbox:likes%23ada/scheduled?name=later", "", `"cancelled":1`)
	n.admin("DELETE", "/v1/users/ada", "", "")
	n.awaitStory("ada", `"cancelled":[]`)
	for key, want := range map[string]string{"inbox:likes%23ada": `"messages":[]`, "inbox:likes%23ada,ben": "other", "news:all": "quiet"} {
		n.admin("GET", "/v1/keys/"+key+"/messages", "", want)
	}
}

func TestKeyWithoutItsOwnerIsNoticed(t *testing.T) {
	t.Parallel()
	n := startPhoneNode(t, "--personal-key-prefix", "me:#", "--namespace",
		`[{"prefix":"answer:","subscribe":"users","publish":"users","require_owner":true},{"prefix":"open:","require_owner":true},{"prefix":"likes#","inbox":true}]`)
	token := signUserJWT(t, "ada")
	for _, key := range []string{"answer:7", "answer:7%23", "open:1"} {
		for _, query := range []string{"", "?expire=0", "?delay=60", "?replace=a"} {
			n.send("POST", n.AdminURL("/v1/push/"+key+query), "1", 400, "%23")
		}
		n.send("PUT", n.AdminURL("/v1/stream/"+key), "", 400, "%23")
		for _, route := range []string{"sub", "ack", "stream"} {
			n.send("GET", n.PublicURL("/v1/"+route+"/"+key+"?token="+token), "", 403, "%23")
		}
	}
	n.send("GET", n.PublicURL("/v1/sub/open:1"), "", 403, "%23")
	if got := fmt.Sprint(n.RedisClient(t).Do(t.Context(), "XADD", "answer:7", "*", "a", "1").Err()); !strings.Contains(got, "%23") {
		t.Errorf("XADD answers %q", got)
	}
	client := testkit.ConnectRawCentrifuge(t, n.Node, token)
	for _, command := range []string{"subscribe", "publish", "history"} {
		for key, want := range map[string]int{"answer:7": 107, "answer:9#ada": 0} {
			if got := client.Ask(command, `{"channel":"`+key+`","data":1}`); got != want {
				t.Errorf("%s of %s answers with the code %d, want %d", command, key, got, want)
			}
		}
	}
	n.send("PUT", n.AdminURL("/v1/stream/answer:7%23ada"), "", 201, "")
	n.send("GET", n.PublicURL("/v1/stream/answer:7%23ada?token="+token), "", 200, "")
	n.send("POST", n.AdminURL("/v1/push/me:"), "1", 400, "%23")
	for key, want := range map[string]bool{"likes": true, "me:%23ada": false, "me": false, "answer:8%23ada": false} {
		if got := n.admin("POST", "/v1/push/"+key, "1", ""); strings.Contains(got, `"warning"`) != want {
			t.Errorf("a push to %s gets %s, want a warning: %v", key, got, want)
		}
	}
}
