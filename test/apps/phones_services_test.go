package apps

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/phonemock"
	"gopush/internal/testkit/testenv"
)

// serviceTest is a node with the mocks of all services. The user 42 has a phone of each app.
type serviceTest struct {
	*testkit.PhoneServices
	t                  *testing.T
	n                  *testkit.Node
	flags              []string
	file               string // has the setting phone_app
	ios, android, expo string // the tokens
}

func startServiceTest(t *testing.T) *serviceTest {
	s := &serviceTest{PhoneServices: testkit.StartPhoneServices(t), t: t, file: filepath.Join(t.TempDir(), "gopush.toml")}
	s.flags = []string{
		"--config", s.file, "--webpush.tls-ca", s.CAFile, "--webpush.timeout", "5m", "--webpush.ttl", "1m", "--jwt.hmac-secret", testkit.JWTSecret,
		"--store-timeout", "1m", "--first-packet-timeout", "1m",
		"--namespace", `[{"prefix":"inbox:","subscribe":"users"},{"prefix":"room:","subscribe":"users"}]`,
	}
	s.writeApps(s.Apps())
	s.n = testkit.StartNode(t, s.flags...)
	s.ios, s.android, s.expo = s.register("ios", "42"), s.register("android", "42"), s.register("expo", "42")
	return s
}

func (s *serviceTest) writeApps(apps string) {
	testkit.WriteFile(s.t, s.file, fmt.Appendf(nil, "phone_app = %q\n", apps))
}

func (s *serviceTest) reload(apps string) {
	s.writeApps(apps)
	s.n.Reload("configuration reloaded")
}

func (s *serviceTest) post(path, body string) {
	s.t.Helper()
	if a := testkit.DoHTTP(s.t, "POST", s.n.AdminURL(path), body); a.Status != http.StatusOK {
		s.t.Fatalf("POST %s answers %d %s", path, a.Status, a.Body)
	}
}

func (s *serviceTest) register(app, user string) (token string) {
	token = testkit.PhoneToken(app, user)
	s.post("/v1/users/"+user+"/phones", fmt.Sprintf(`{"app":%q,"token":%q}`, app, token))
	return token
}

func (s *serviceTest) push() (id string) {
	return pushAndWake(s.n, "inbox:%2342", `{"title":"Shipped"}`)
}

// awaitAccepted waits until each phone has been notified of a message.
func (s *serviceTest) awaitAccepted(id string, tokens ...string) {
	s.t.Helper()
	for _, token := range tokens {
		awaitRetry(s.t, token+" is notified of "+id, func() bool {
			return slices.ContainsFunc(s.For(token), func(n testkit.PhoneNotification) bool { return n.IsAccepted && n.ID == id })
		})
	}
}

func (s *serviceTest) awaitOutcome(outcome string, apps ...string) {
	s.t.Helper()
	for _, app := range apps {
		series := fmt.Sprintf("gopush_phone_requests_total{app=%q,outcome=%q}", app, outcome)
		testkit.Eventually(s.t, series+" is positive", func() bool { return s.n.MetricValue(series) > 0 })
	}
}

// awaitApps waits until the user 42 has exactly the phones of the given apps, which must be sorted.
func (s *serviceTest) awaitApps(want ...string) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprint("the user has the phones ", want), func() bool {
		var apps []string
		for _, p := range testkit.ParseJSON[struct{ Phones []struct{ App string } }](s.t, testkit.DoHTTP(s.t, "GET", s.n.AdminURL("/v1/users/42/phones"), "")).Phones {
			apps = append(apps, p.App)
		}
		return slices.Equal(slices.Sorted(slices.Values(apps)), want)
	})
}

func TestServicesGetWaitingNotificationsAfterSettingsAreCorrected(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	account, err := os.ReadFile(s.GoogleKeyFile)
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, s.GoogleKeyFile, []byte(strings.Replace(string(account), `"`+phonemock.Project+`"`, `"other"`, 1)))
	s.reload(strings.NewReplacer(phonemock.Topic, "other", phonemock.AccessToken, "other").Replace(s.Apps()))
	id := s.push()
	s.awaitOutcome("failed", "ios", "android", "expo")
	s.n.ExpectProblems("phone_fails")

	testkit.WriteFile(t, s.GoogleKeyFile, account)
	s.reload(s.Apps())
	s.awaitAccepted(id, s.ios, s.android, s.expo)
	s.n.ExpectProblems()
}

func TestServicesKeepTheirCredentialsUntilTheyExpire(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	s.post("/v1/users/42/phones/test", "")
	s.reload(s.Apps())
	s.post("/v1/users/42/phones/test", "")
	for _, token := range []string{s.ios, s.android} {
		if got := s.Await(t, token, 2); got[0].Header.Get("Authorization") != got[1].Header.Get("Authorization") {
			t.Errorf("%s has renewed its credentials without need", got[0].App)
		}
	}
	s.ExpireCredentials()
	s.awaitAccepted(s.push(), s.ios, s.android)
}

func TestServicesGetNoRequestsWhileAPhoneMustWait(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	s.Fail(s.ios, http.StatusBadRequest, "BadDeviceToken")
	s.Fail(s.android, http.StatusTooManyRequests, "QUOTA_EXCEEDED")
	s.Fail(s.expo, http.StatusOK, "MessageRateExceeded")
	s.push()
	s.awaitOutcome("failed", "ios", "android", "expo")
	s.Await(t, s.expo, 2)
	s.Recover(s.expo)
	s.awaitAccepted(s.push(), s.expo)
	s.awaitApps("android", "expo", "ios")
	if ios, android := len(s.For(s.ios)), len(s.For(s.android)); ios != 1 || android != 1 {
		t.Errorf("APNs has got %d requests and FCM %d, want one each", ios, android)
	}
}

func TestServicesReportDeadTokens(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	s.Unregister(s.android)
	s.FailReceipt(s.expo, "DeviceNotRegistered")
	s.Unregister(s.ios)
	s.push()
	s.awaitApps()

	// Apple's answer has a time, which is before this registration.
	s.register("ios", "42")
	if a := testkit.DoHTTP(t, "POST", s.n.AdminURL("/v1/users/42/phones/test"), ""); !strings.Contains(a.Body, "Unregistered") {
		t.Fatalf("the test answers %s", a.Body)
	}
	s.awaitApps("ios")
}

func TestServicesReceiptRepeatsANotificationAfterACrash(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	s.reload(strings.Replace(s.Apps(), `"1s"`, `"3s"`, 1))
	s.FailReceipt(s.expo, "MessageRateExceeded")
	id := s.push()
	s.awaitOutcome("accepted", "expo")
	// This takes a second, in which the first job ends and leaves only its ticket.
	other := s.register("expo", "7")
	s.awaitAccepted(pushAndWake(s.n, "inbox:%237", "text"), other)
	s.n.Kill()
	s.Recover(s.expo)
	s.n = s.n.Restart(s.flags...)
	s.awaitAccepted(id, s.expo)
}

func TestServicesDoNotDelayEachOther(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	s := startServiceTest(t)
	s.post("/v1/users/42/phones/test", "") // A new connection to APNs has only one stream.
	s.BeforeAnswer(func(n testkit.PhoneNotification) {
		if n.App == "ios" {
			<-t.Context().Done()
		}
	})
	s.fillRoom(150)
	before := len(s.Received())
	pushAndWake(s.n, "room:1", "text")
	testkit.Eventually(t, "all workers for APNs are waiting", func() bool { return len(s.Received()) >= before+128 })
	s.awaitAccepted(s.push(), s.android, s.expo)
}

// fillRoom enrols users with iPhones in the key room:1, as the manual does.
func (s *serviceTest) fillRoom(members int) {
	for i := range members {
		user := fmt.Sprint("member-", i)
		s.register("ios", user)
		s.post("/v1/keys/room:1/receipts?user="+user, "")
	}
}

func TestServicesAnswersArePrintedByPhoneTest(t *testing.T) {
	t.Parallel()
	s := startServiceTest(t)
	expect := func(user string, wantCode int, texts ...string) {
		t.Helper()
		stdout, stderr, code := testkit.RunCommand(t, "", "phone", "test", user, "--admin", s.n.AdminURL(""))
		isPrinted := func(text string) bool { return strings.Contains(stdout+stderr, text) }
		if missing := slices.DeleteFunc(texts, isPrinted); code != wantCode || len(missing) > 0 || slices.ContainsFunc([]string{s.ios, s.android, s.expo}, isPrinted) {
			t.Errorf("the command exits with %d and prints %s%s; want %d, %q and no token", code, stdout, stderr, wantCode, missing)
		}
	}
	expect("42", 0, "ios …", "android …", "expo …", "accepted")
	expect("7", 1, "has no phones")
	s.Fail(s.ios, http.StatusBadRequest, "BadDeviceToken")
	s.FailReceipt(s.expo, "InvalidCredentials")
	expect("42", 1, "BadDeviceToken", "sandbox", "InvalidCredentials", "eas credentials", "2 of 3 phones")
}
