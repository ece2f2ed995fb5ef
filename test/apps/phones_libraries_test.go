package apps

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/testkit"
	"gopush/internal/testkit/phonemock"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

var measureAPNs = flag.Bool("apns", false, "compare the rate of notifications with that of the library apns2")

// sendWithLibrary runs a sender of test/clients with a task, and returns its output.
func (s *serviceTest) sendWithLibrary(command []string, task map[string]any) string {
	task["URL"], task["CAFile"], task["AppleKeyFile"], task["GoogleKeyFile"] = s.URL, s.CAFile, s.AppleKeyFile, s.GoogleKeyFile
	task["KeyID"], task["TeamID"], task["Topic"] = phonemock.KeyID, phonemock.TeamID, phonemock.Topic
	task["Project"], task["AccessToken"] = phonemock.Project, phonemock.AccessToken
	text, _ := json.Marshal(task)
	cmd := exec.CommandContext(s.t.Context(), command[0], append(command[1:], string(text))...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+s.CAFile), s.t.Output()
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
	return string(out)
}

// The mocks verify the paths and the credentials of both senders. This test compares the rest.
func TestServicesGetTheSameRequestsFromIndependentLibraries(t *testing.T) {
	t.Parallel()
	testenv.File(t, "expo-server-sdk", "../clients/node/node_modules/expo-server-sdk")
	goSender, expoSender := []string{server.PhoneLibraries(t)}, testkit.NodeJSCommand(t, "send-expo.js")
	s := startServiceTest(t)
	const key, title, body = "inbox:#42", "Größe <M> & more", `Order "7" has shipped 📦`
	options, began := testkit.DocsBlock(t, "docs/features/phones.md", "json"), time.Now().Unix()
	id := s.n.PushID(url.PathEscape(key), fmt.Sprintf(`{"title":%q,"body":%q}`, title, body), "?expire=3600&wake_after=1&phone="+url.QueryEscape(options))
	for token, sender := range map[string][]string{s.ios: goSender, s.android: goSender, s.expo: expoSender} {
		ours := s.Await(t, token, 1)[0]
		expires := findAppleExpiration(ours)
		if ours.App != "expo" && (expires < began+60 || expires > ours.Time.Unix()+60) {
			t.Errorf("%s: the notification expires at %d, want a minute after %d", ours.App, expires, ours.Time.Unix())
		}
		dead := testkit.PhoneToken(ours.App, "dead")
		s.Unregister(dead)
		task := map[string]any{"App": ours.App, "Tokens": []string{token, dead}, "Title": title, "Body": body, "Key": key, "ID": id, "CollapseID": ours.CollapseID, "Expires": expires}
		if got := s.sendWithLibrary(sender, task); got != "accepted\ngone\n" {
			t.Errorf("%s: the library reads the mock's answers as %q, want accepted and gone", ours.App, got)
		}
		if diff := cmp.Diff(describePhoneRequest(s.Await(t, token, 2)[1]), describePhoneRequest(ours)); diff != "" {
			t.Errorf("%s: the requests differ (-library +gopush):\n%s", ours.App, diff)
		}
	}
}

// findAppleExpiration returns the value of apns-expiration in the headers or the body, or 0.
func findAppleExpiration(n testkit.PhoneNotification) int64 {
	text := n.Header.Get("Apns-Expiration")
	if found := regexp.MustCompile(`"apns-expiration":"(\d+)"`).FindStringSubmatch(n.JSON); found != nil {
		text = found[1]
	}
	seconds, _ := strconv.ParseInt(text, 10, 64)
	return seconds
}

func describePhoneRequest(n testkit.PhoneNotification) map[string]any {
	var body any
	parts := map[string]any{"error": json.Unmarshal([]byte(n.JSON), &body), "body": &body}
	for name, values := range n.Header {
		if strings.HasPrefix(name, "Apns-") {
			parts[name] = values
		}
	}
	return parts
}

// The library has 128 requests in flight, the node up to 512, and the mock answers after 30 ms. A
// rate counts the time from the first request to the last.
func TestAPNsRate(t *testing.T) {
	if !*measureAPNs {
		t.Skip("this benchmark needs the flag -apns")
	}
	const rounds, count = 80, 80 * 128
	library, s := []string{server.PhoneLibraries(t)}, startServiceTest(t)
	s.fillRoom(count)
	answered := make(chan struct{}, count+1)
	s.BeforeAnswer(func(testkit.PhoneNotification) {
		time.Sleep(30 * time.Millisecond)
		answered <- struct{}{}
	})
	awaitRate := func(count int) float64 {
		for range count {
			<-answered
		}
		all := s.Received()
		return float64(count) / all[len(all)-1].Time.Sub(all[len(all)-count].Time).Seconds()
	}
	for range 3 {
		cpu := -s.n.MetricValue("process_cpu_seconds_total")
		id := pushAndWake(s.n, "room:1", `{"title":"Ann","body":"Hello"}`)
		ours := awaitRate(count)
		cpu += s.n.MetricValue("process_cpu_seconds_total")
		s.sendWithLibrary(library, map[string]any{"Tokens": []string{s.ios}, "Title": "Ann", "Body": "Hello", "Key": "room:1", "ID": id, "Rounds": rounds})
		theirs := awaitRate(count + 1)
		t.Logf("notifications a second: gopush %.0f, apns2 %.0f, ratio %.2f; the node's CPU time: %.0f µs each", ours, theirs, ours/theirs, cpu*1e6/count)
	}
}
