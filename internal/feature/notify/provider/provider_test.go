package provider_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
	"gopush/internal/testkit/phonemock"
)

var services = map[string]string{"ios": "apns", "android": "fcm", "expo": "expo"}

// fixture is an app with one phone, and the mock of its service.
type fixture struct {
	*phonemock.Services
	app   *provider.App
	token string
}

func start(t *testing.T, name string, changes ...func(*provider.Config)) *fixture {
	t.Helper()
	mock, err := phonemock.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := mock.Close(); err != nil {
			t.Error(err)
		}
	})
	cfg := provider.Config{
		Name: name, Service: services[name], URL: mock.URL + "/", Roots: x509.NewCertPool(),
		Key: mock.AppleKey, KeyID: phonemock.KeyID, Issuer: phonemock.TeamID, Topic: phonemock.Topic,
		Project: phonemock.Project, TokenURL: mock.URL + "/token", AccessToken: phonemock.AccessToken,
	}
	if name == "android" {
		cfg.Key, cfg.Issuer = mock.GoogleKey, phonemock.Account
	}
	certificate, _ := os.ReadFile(mock.CAFile) // Without it, every request fails.
	cfg.Roots.AppendCertsFromPEM(certificate)
	for _, change := range changes {
		change(&cfg)
	}
	app, err := provider.NewApp(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return &fixture{mock, app, phonemock.Token(name, "phone")}
}

func notification(payload, options string) *provider.Notification {
	m := &message.Message{Key: "inbox:#42", ID: 17979642194297236, Payload: []byte(payload)}
	return &provider.Notification{Message: m, Options: []byte(options), TTL: time.Minute, Urgency: "high"}
}

func (f *fixture) send(t *testing.T, n *provider.Notification) provider.Answer {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n.Token = f.token
	r, err := f.app.NewRequest(ctx, n)
	if err != nil {
		return provider.Unsent(err)
	}
	return f.app.Send(ctx, n, r)
}

// deliver returns what the service has got for n.
func (f *fixture) deliver(t *testing.T, n *provider.Notification) phonemock.Notification {
	t.Helper()
	if a := f.send(t, n); a.Outcome != provider.Accepted {
		t.Fatalf("the answer is %+v, want it accepted", a)
	}
	all := f.Received()
	return all[len(all)-1]
}

func forEachService(t *testing.T, test func(*testing.T, *fixture)) {
	t.Parallel()
	for name := range services {
		t.Run(name, func(t *testing.T) { test(t, start(t, name)) })
	}
}

func TestTextComesFromTheMessage(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		for payload, want := range map[string]string{
			`{"title":"A","body":"B","text":"C"}`: "A|B", `{"title":7,"text":"<C>"}`: "|<C>", `{"title":"A"}`: "A|",
			`plain text`: "|plain text", `"quoted"`: "|quoted", `[1]`: "|New message", "\xff\xfe": "|New message", ``: "|New message",
			`{"aps":{"sound":"siren"},"phone":{"apns":{"sound":"siren"},"expo":{"sound":"siren"}}}`: "|New message",
		} {
			got := f.deliver(t, notification(payload, ""))
			if got.Title+"|"+got.Body != want || got.Key != "inbox:#42" || got.ID != "1797964219429-7236" || strings.Contains(got.JSON, "siren") {
				t.Errorf("the payload %q is sent as %s, want the texts %q, the key and the ID", payload, got.JSON, want)
			}
		}
	})
}

func TestNotificationWithoutContentHasNoTextOrOptions(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		n := notification(`{"title":"secret"}`, `{"apns":{"a":"secret"},"expo":{"subtitle":"secret"}}`)
		n.OmitsContent = true
		if got := f.deliver(t, n); strings.Contains(got.JSON, "secret") || got.Body != "New message" {
			t.Errorf("the request is %s", got.JSON)
		}
	})
}

func TestOnlyNotificationsOfOneKeyReplaceEachOther(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		next, other := notification("2", ""), notification("1", "")
		next.Message.ID++
		other.Message.Key = strings.Repeat("k", 255)
		a, b, c := f.deliver(t, notification("1", "")).CollapseID, f.deliver(t, next).CollapseID, f.deliver(t, other).CollapseID
		if a != b || a == c {
			t.Errorf("the collapse IDs are %q and %q for one key, and %q for another", a, b, c)
		}
	})
}

func TestLongTextIsCutAtAWholeCharacter(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		for _, character := range []string{"a", `"`, "界", "e\u0301", "🇩🇪", "👩🏽\u200d🚀"} {
			for _, title := range []string{"A", "Other", strings.Repeat("t", 5000)} {
				got := f.deliver(t, notification(fmt.Sprintf(`{"title":%q,"body":%q}`, title, strings.Repeat(character, 5000)), ""))
				size := len(got.JSON)
				if got.App == "expo" { // Expo passes the text on twice.
					text, _ := json.Marshal(got.Title + got.Body)
					size += len(text)
				}
				if rest := strings.ReplaceAll(got.Body, character, ""); rest != "…" || size < 3700 || size > 4096 || len(got.Title) != min(len(title), 256+len("…")) {
					t.Errorf("a body of %q ends with %q; the title has %d bytes, and the request %d", character, rest, len(got.Title), len(got.JSON))
				}
			}
		}
	})
}

func TestOptionsCannotChangeRecipientKeyOrID(t *testing.T) {
	const options = `{
		"apns":{"key":1,"id":null,"sound":"bell","headers":{"apns-topic":"other","Authorization":"x","apns-priority":5}},
		"fcm":{"token":"x","topic":"all","data":{"key":"x","order":{"n":12345678901234567890}}},
		"expo":{"to":["x"],"data":3,"sound":"bell"}}`
	want := map[string]string{"ios": `"sound":"bell"},"id"`, "android": `"order":"{\"n\":12345678901234567890}"`, "expo": `"sound":"bell"`}
	forEachService(t, func(t *testing.T, f *fixture) {
		got := f.deliver(t, notification("text", options))
		if got.Token != f.token || got.Key != "inbox:#42" || got.ID == "" || !strings.Contains(got.JSON, want[got.App]) || got.App == "ios" && got.Header.Get("Apns-Priority") != "5" {
			t.Errorf("the request is %s with %v, want it to contain %s", got.JSON, got.Header, want[got.App])
		}
	})
}

func TestBadgeIsClearedWithoutAnAlert(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		got := f.deliver(t, &provider.Notification{Badge: new(0), TTL: time.Minute})
		if got.Badge == nil || *got.Badge != 0 || got.Title+got.Body+got.CollapseID != "" {
			t.Errorf("the request is %s, want only the badge 0", got.JSON)
		}
	})
}

func TestAnswersFollowEachServicesRules(t *testing.T) {
	const day = 24 * time.Hour
	cases := map[string][]struct {
		status int
		reason string
		want   provider.Outcome
		wait   time.Duration
	}{
		"ios": {
			{410, "Unregistered", provider.Gone, 0},
			{410, "ExpiredToken", provider.Gone, 0},
			{404, "BadPath", provider.Failed, 0},
			{400, "BadDeviceToken", provider.Failed, day},
			{400, "TopicDisallowed", provider.Failed, 0},
			{403, "Forbidden", provider.Failed, day},
			{403, "BadEnvironmentKeyInToken", provider.Failed, 0},
			{400, "BadPriority", provider.Refused, 0},
			{429, "TooManyRequests", provider.Failed, 10 * time.Second},
			{503, "Shutdown", provider.Failed, 15 * time.Minute},
		},
		"android": {
			{404, "UNREGISTERED", provider.Gone, 0},
			{400, "INVALID_ARGUMENT", provider.Refused, 0},
			{403, "SENDER_ID_MISMATCH", provider.Failed, day},
			{401, "THIRD_PARTY_AUTH_ERROR", provider.Failed, time.Hour},
			{429, "QUOTA_EXCEEDED", provider.Failed, time.Minute},
			{503, "UNAVAILABLE", provider.Failed, 10 * time.Second},
		},
		"expo": {
			{200, "DeviceNotRegistered", provider.Gone, 0},
			{200, "MessageTooBig", provider.Refused, 0},
			{200, "InvalidDataKey", provider.Refused, 0},
			{200, "MessageRateExceeded", provider.Failed, 0},
			{200, "InvalidCredentials", provider.Failed, 15 * time.Minute},
			{429, "TOO_MANY_REQUESTS", provider.Failed, 0},
			{400, "VALIDATION_ERROR", provider.Refused, 0},
		},
	}
	forEachService(t, func(t *testing.T, f *fixture) {
		for _, c := range cases[f.app.Name] {
			f.Fail(f.token, c.status, c.reason)
			a := f.send(t, notification("text", ""))
			if a.Outcome != c.want || a.RetryAfter != c.wait || a.Reason != c.reason || a.Remedy == "" || strings.Contains(a.Err.Error(), f.token[20:35]) {
				t.Errorf("the answer is %+v, want %+v, a remedy and no token", a, c)
			}
			if a.IsForThisOnly != (c.status >= 500) || a.IsTooBig != (c.reason == "MessageTooBig") {
				t.Errorf("the answer for %+v is %+v", c, a)
			}
		}
	})
}

func TestWrongSettingsKeepTheNotification(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		app, remedy string
		change      func(*provider.Config)
	}{
		{"ios", "team_id", func(c *provider.Config) { c.Issuer = "OTHER" }},
		{"ios", "topic", func(c *provider.Config) { c.Topic = "other" }},
		{"ios", "tls_ca", func(c *provider.Config) { c.Roots = x509.NewCertPool() }},
		{"android", "key_file", func(c *provider.Config) { c.Issuer = "other" }},
		{"android", "project", func(c *provider.Config) { c.Project = "other" }},
		{"expo", "access token", func(c *provider.Config) { c.AccessToken = "" }},
	} {
		f := start(t, c.app, c.change)
		if a := f.send(t, notification("text", "")); a.Outcome != provider.Failed || !strings.Contains(a.Remedy, c.remedy) || strings.Contains(a.Err.Error(), f.token) {
			t.Errorf("%s: the answer is %+v, want a failure whose remedy names %s", c.app, a, c.remedy)
		}
	}
}

func TestPageOfAnotherServerIsAFailure(t *testing.T) {
	t.Parallel()
	for _, status := range []int{200, 400, 404, 410, 429} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(status)
			io.WriteString(w, "<html>")
		}))
		t.Cleanup(other.Close)
		for name := range services {
			f := start(t, name, func(c *provider.Config) { c.URL = other.URL })
			if a := f.send(t, notification("text", "")); a.Outcome != provider.Failed || a.RetryAfter != 7*time.Second {
				t.Errorf("%s: the answer for status %d is %+v, want a retry after 7 s", name, status, a)
			}
		}
	}
}

func TestTokensAreNormalized(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		cases := map[string]string{f.token + "\n": f.token, "": "", "null": "", "undefined": "", "None": "", "ab/../?x": "", strings.Repeat("a", 4000): ""}
		if f.app.Service == "apns" {
			cases["<0A1B2C3D 4e5f6a7b>"] = "0a1b2c3d4e5f6a7b"
		}
		for token, want := range cases {
			if got, err := f.app.NormalizeToken(token); got != want || (err != nil) != (want == "") {
				t.Errorf("NormalizeToken(%.80q) = %q, %v, want %q", token, got, err, want)
			}
		}
	})
}

func TestExpoRefusalOfTheAccessTokenNamesTheRemedy(t *testing.T) {
	t.Parallel()
	f := start(t, "expo")
	f.Fail(f.token, http.StatusForbidden, "UNAUTHORIZED")
	if a := f.send(t, notification("text", "")); a.Outcome != provider.Failed || !strings.Contains(a.Remedy, "access token") {
		t.Errorf("the answer is %+v, want a failure whose remedy names the access token", a)
	}
}

func TestOnlyExpoTicketsHaveReceipts(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for name, tickets := range map[string][]string{"ios": {"a"}, "expo": nil} {
		if answers, err := start(t, name).app.Receipts(ctx, tickets); len(answers) > 0 || err != nil {
			t.Errorf("%s: Receipts(%q) = %v, %v; want nothing", name, tickets, answers, err)
		}
	}
}
