package apps

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// awaitStory waits until the report about the notifications of user contains want, and returns it.
func (n phoneNode) awaitStory(user, want string) (got string) {
	n.T.Helper()
	if !testkit.Poll(func() bool {
		got = n.admin("GET", "/v1/users/"+user+"/notifications", "", "")
		return strings.Contains(got, want)
	}) {
		n.T.Fatalf("the notifications of %s are %s, want %q", user, got, want)
	}
	return got
}

// A cause is a push to a user's inbox, with the state and the text that explain it. If "later" is
// not empty, it is the text after the user has returned.
type cause struct{ user, query, state, want, later string }

func (n phoneNode) expectCauses(cases []cause, ids map[string]string) {
	n.T.Helper()
	for _, c := range cases {
		if got := n.awaitStory(c.user, c.want); !strings.Contains(got, `"state":"`+c.state+`"`) {
			n.T.Errorf("the report is %s, want the state %s", got, c.state)
		}
		if got := n.Why("inbox:#"+c.user, ids[c.user]).Text; !strings.Contains(got, c.want) {
			n.T.Errorf("why says %q about %s, want %q", got, c.user, c.want)
		}
	}
}

// expectCausesAfterReturn asks again after each user has signed in, unmuted and read everything.
func (n phoneNode) expectCausesAfterReturn(cases []cause, ids map[string]string) {
	n.T.Helper()
	ends := map[string]string{"failing": "failed", "waiting": "seen_in_time"}
	for _, c := range cases {
		if n.services != nil {
			n.newPhone("ios", c.user)
		}
		n.send("POST", n.PublicURL("/v1/inbox/inbox:%23"+c.user+"?token="+signUserJWT(n.T, c.user)), `{"mute":false}`, 200, "")
		n.enrol(c.user, "inbox:#"+c.user)
		c.state, c.want = cmp.Or(ends[c.state], c.state), cmp.Or(c.later, c.want)
		n.expectCauses([]cause{c}, ids)
	}
}

func TestSupportLearnsWhyNoEmailWasSent(t *testing.T) {
	t.Parallel()
	n := phoneNode{Node: testkit.StartNode(t, append(initFlags(t, "", ""), startWebhookReceiver(t).flags("5s")...)...)}
	cases := []cause{
		{"seen", "?wake_after=3", "seen_in_time", "because the user saw it in time", ""},
		{"notified", "?wake_after=4", "backend", "; the webhook accepted the wake-up.", ""},
		{"unwoken", "?wake_after=0", "silent", "the backend got no wake-up, because the push had no wake_after", ""},
		{"banned", "", "signed_out", "the backend got no wake-up, because the user was banned", ""},
		{"muted", "", "muted", "the backend got no wake-up, because the user had muted the key", ""},
	}
	n.admin("DELETE", "/v1/users/banned/tokens", "", "")
	n.enrol("muted", "news:all")
	for _, key := range []string{"inbox:%23muted", "news:all"} {
		n.admin("POST", "/v1/keys/"+key+"/inbox?user=muted", `{"mute":true}`, "")
	}
	ids, news := map[string]string{}, n.PushID("news:all", "1", "")
	for _, c := range cases {
		ids[c.user] = n.PushID("inbox:%23"+c.user, "1", c.query)
		if c.user == "seen" {
			n.admin("POST", "/v1/keys/inbox:%23seen/inbox?user=seen", `{"seen":"`+ids["seen"]+`"}`, "")
		}
	}
	n.expectCauses(cases, ids)
	if got := n.Why("inbox:#seen", ids["seen"]); got.Outcome != "delivered" {
		t.Errorf("a message that was seen over HTTP is %s, want delivered", got.Outcome)
	}
	n.expectCausesAfterReturn(cases, ids)
	n.admin("DELETE", "/v1/keys/inbox:%23seen/messages?id="+ids["seen"], "", "")
	n.awaitStory("seen", "because the user saw it in time")

	n.admin("GET", "/v1/why?key=news:all&user=muted&id="+news, "", "had muted")
	n.admin("POST", "/v1/keys/news:all/inbox?user=muted", `{"mute":false,"seen":"`+news+`"}`, "")
	n.admin("GET", "/v1/why?key=news:all&user=muted&id="+news, "", "no wake-up, and the cause is unknown")
}

func TestSupportLearnsWhyAReminderDidNotArrive(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	phones, ids := map[string]mockPhone{}, map[string]string{}
	cases := []cause{
		{"notified", "", "sent", "the push service accepted it for the phone", ""},
		{"phoneless", "", "no_phone", "because the user had no phone", ""},
		{"unwoken", "?wake_after=0", "silent", "because the push had no wake_after", ""},
		{"left", "", "no_phone", "because the user had no phone", ""},
		{"returned", "", "no_phone", "because the user was signed out everywhere", ""},
		{"banned", "", "signed_out", "because the user was banned", ""},
		{"muted", "", "muted", "because the user had muted the key.", ""},
		{"seen", "?wake_after=3600", "seen_in_time", "no phone was notified, because the user saw it in time", ""},
		{"expired", "?expire=1", "gone", "It has expired. Not known to have been seen", ""},
		{"deleted", "?wake_after=3600", "gone", "It was deleted by", ""},
		{"dead", "", "failed", "had a dead token, and was removed", ""},
		{"paused", "", "failing", "(ios) is paused", "BadDeviceToken"},
		{"failing", "", "failing", "(ios) is failing, and the node tries again", "ServiceUnavailable"},
		{"waiting", "?wake_after=3600", "waiting", "still waiting for its deadline", "saw it in time"},
	}
	for _, c := range cases {
		if c.user != "phoneless" {
			phones[c.user] = n.newPhone("ios", c.user)
		}
	}
	n.admin("DELETE", "/v1/users/left/phones", "", "")
	n.admin("DELETE", "/v1/users/returned/tokens", "", "")
	n.admin("DELETE", "/v1/users/banned/tokens", "", "")
	n.send("GET", n.PublicURL("/v1/ack/inbox:%23returned?token="+signUserJWT(t, "returned")), "", 200, "")
	n.admin("POST", "/v1/keys/inbox:%23muted/inbox?user=muted", `{"mute":true}`, "")
	n.services.Unregister(phones["dead"].token)
	n.services.Fail(phones["paused"].token, 400, "BadDeviceToken")
	n.services.Fail(phones["failing"].token, 503, "ServiceUnavailable")
	for _, c := range cases {
		ids[c.user] = n.PushID("inbox:%23"+c.user, `{"title":"Dentist"}`, c.query)
	}
	n.admin("POST", "/v1/keys/inbox:%23seen/inbox?user=seen", `{"seen":"`+ids["seen"]+`"}`, "")
	n.admin("DELETE", "/v1/keys/inbox:%23deleted/messages?id="+ids["deleted"], "", "")
	n.expectCauses(cases, ids)
	n.awaitStory("phoneless", "has not registered a phone")
	n.awaitStory("left", "has signed out on the last phone")

	audited := len(n.AuditActions(""))
	n.Push("inbox:%23muted", "1", "?delay=3600&schedule=invoice")
	n.Push("inbox:%23muted", "1", "?delay=3600&schedule=dentist")
	n.admin("DELETE", "/v1/keys/inbox:%23muted/scheduled?name=dentist&reason=moved", "", "")
	if got := n.AuditActions(""); len(got) != audited {
		t.Errorf("cancelling one reminder was audited: %q", got)
	}
	stdout, stderr, _ := testkit.RunCommand(t, "", "why", "--user", "muted", "--admin", n.Admin[0])
	for _, want := range []string{"muted without an end", `"invoice" is scheduled`, `"dentist" was cancelled`, "moved", "unseen, muted", "because the user had muted the key."} {
		if !strings.Contains(stdout, want) {
			t.Errorf("gopush why prints %s%s, want %q", stdout, stderr, want)
		}
	}
	n.expectCausesAfterReturn(cases, ids)
}

func TestWhyInventsNoNotificationAfterARestore(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	dir := t.TempDir()
	backup := filepath.Join(dir, "backup")
	kept := n.PushID("inbox:%23ada", `{"title":"Kept"}`, "")
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "backup", backup, "--admin", n.Admin[0]))
	lost := n.PushID("inbox:%23ada", `{"title":"Lost"}`, "")
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", backup, "--data", filepath.Join(dir, "data")))

	n = phoneNode{testkit.StartNodeIn(t, dir, initFlags(t, "", "")...), n.services}
	if got := n.awaitStory("ada", kept); strings.Count(got, `"id":`) != 1 {
		t.Errorf("after a restore, the notifications of ada are %s, want only %s", got, kept)
	}
	n.admin("GET", "/v1/why?key=inbox:%23ada&id="+lost, "", "The store may have lost it")
}

func TestWhyKeepsItsAnswerWhenPhonesComeAndGo(t *testing.T) {
	t.Parallel()
	s := testkit.StartPhoneServices(t)
	browsers := testkit.StartPushService(t, s.CA)
	n := phoneNode{testkit.StartNode(t, slices.Concat(initFlags(t, "", ""), s.Flags(), browsers.Flags())...), s}
	n.newPhone("ios", "ada")
	ids := map[string]string{"ada": n.PushID("inbox:%23ada", "1", ""), "ben": n.PushID("inbox:%23ben", "1", "")}
	for user, state := range map[string]string{"ada": `"state":"sent"`, "ben": `"state":"no_phone"`} {
		key := "inbox:#" + user
		n.awaitStory(user, state)
		want := n.Why(key, ids[user]).Text
		expectSame := func(after string) {
			if got := n.Why(key, ids[user]).Text; got != want {
				t.Errorf("after %s, why says %q, want %q", after, got, want)
			}
			n.admin("GET", "/v1/users/"+user+"/notifications", "", state)
		}
		n.newPhone("expo", user)
		expectSame("a new phone")
		n.admin("DELETE", "/v1/users/"+user+"/phones", "", "")
		expectSame("the removal of all phones")
		subscribeWebPush(n.Node, browsers, signUserJWT(t, user), key)
		expectSame("a new browser")
	}
}

func TestWhyNamesTheVersionThatHasReplacedAMessage(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	first := n.PushID("inbox:%23ada", "1", "?replace=likes&wake_after=0")
	second := n.PushID("inbox:%23ada", "2", "?replace=likes")
	if got := n.Why("inbox:#ada", first).Text; !strings.Contains(got, "left to the version "+second) {
		t.Errorf("why says %q, want the ID %s", got, second)
	}
}

func TestTitlesOfNotificationsNeedTheRightAdmin(t *testing.T) {
	t.Parallel()
	const readKey = "an-api-key-that-must-not-see-any-payload"
	file := filepath.Join(t.TempDir(), "keys")
	testkit.WriteFile(t, file, []byte("support:"+readKey))
	n := startInboxNode(t, "--api-keys-read-file", file)
	n.Push("inbox:%23ada", `{"title":"Dentist"}`, "")
	n.admin("GET", "/v1/users/ada/notifications?titles=true", "", "Dentist")
	for query, status := range map[string]int{"": 200, "?titles=true": 403, "?titles=1": 400, "?limit=0": 400} {
		got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/users/ada/notifications"+query), "", "X-API-Key", readKey)
		if got.Status != status || strings.Contains(got.Body, "Dentist") {
			t.Errorf("%q gets %d %s, want %d and no title", query, got.Status, got.Body, status)
		}
	}
}

func TestWhyNamesADeletionByAnyID(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	for _, user := range []string{"replaced", "edited", "many"} {
		key := "inbox:%23" + user
		first := n.PushID(key, "1", "?replace=order")
		last := n.PushID(key, "2", map[string]string{"replaced": "?replace=order", "edited": "?edit=" + first}[user])
		query, want := "id="+first, "deleted by"
		if user == "many" { // The audit log keeps only the first IDs of a request.
			query, want = strings.Repeat(query+"&", 20)+"id="+last, "together with many others"
		}
		n.admin("DELETE", "/v1/keys/"+key+"/messages?"+query, "", "")
		for _, text := range []string{n.awaitStory(user, want), n.Why("inbox:#"+user, last).Text} {
			if !strings.Contains(text, want) || strings.Contains(strings.ToLower(text), "it has expired") {
				t.Errorf("%s: got %s, want %q", user, text, want)
			}
		}
	}
}

func TestWhyDoesNotTakeAnEnrolmentForReading(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	expect := func(key, id string, isRead bool) {
		t.Helper()
		for _, query := range []string{"", "&user=ada"} {
			got := n.admin("GET", "/v1/why?key="+key+"&id="+id+query, "", "")
			if strings.Contains(got, `"text":"Read`) != isRead || strings.Contains(got, `"state":"read"`) != isRead {
				t.Errorf("why says %s, but that the user has read the message is %t", got, isRead)
			}
		}
	}
	pushAndMark := func(key string) string {
		id := n.PushID(key, "1", "")
		n.admin("POST", "/v1/keys/"+key+"/receipts?user=ada", "", "")
		return id
	}
	old := pushAndMark("news:all")
	expect("news:all", old, false)
	n.awaitStory("ada", "the user was enrolled later")
	expect("news:all", pushAndMark("news:all"), true)
	expect("news:all", old, false)
	expect("inbox:%23ada", pushAndMark("inbox:%23ada"), true)
}

func TestReportAboutAUserSaysWhenItIsIncomplete(t *testing.T) {
	t.Parallel()
	a := startPersonalApp(t)
	for _, key := range []string{"inbox:a%23whole", "inbox:a%23two", "inbox:b%23two", "inbox:a%23older", "inbox:a%23older"} {
		a.Push(key, "1", "")
	}
	for i := range 21 {
		a.enrol("reader", fmt.Sprint("news:", i))
	}
	var inboxes []string
	for i := range 101 {
		inboxes = append(inboxes, fmt.Sprintf(`"inbox:%d#many"`, i))
	}
	a.admin("POST", "/v1/push", `{"messages":[{"keys":[`+strings.Join(inboxes, ",")+`],"payload":1}]}`, "")
	for user, limit := range map[string]string{"two": "1", "older": "1", "reader": "1", "many": "1000"} {
		a.admin("GET", "/v1/users/"+user+"/notifications?limit="+limit, "", `"more":true`)
	}

	a.enrol("whole", "inbox:a#two")
	if got := a.admin("GET", "/v1/users/whole/notifications?limit=1", "", "inbox:a#whole"); strings.Contains(got, `"more"`) || strings.Contains(got, "#two") {
		t.Errorf("the report is %s, want a complete one without the inbox of another user", got)
	}
}
