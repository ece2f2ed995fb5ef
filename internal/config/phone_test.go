package config_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/testkit/phonemock"
)

const (
	appleApp  = `"name":"a","service":"apns","key_id":"ABC123DEFG","team_id":"DEF123GHIJ","topic":"com.example.shop"`
	googleApp = `"name":"a","service":"fcm"`
	expoApp   = `"name":"a","service":"expo"`
)

// newPhoneKeys returns the content of new key files.
func newPhoneKeys(t testing.TB) (apple, google string) {
	mock, err := phonemock.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer mock.Close()
	a, _ := os.ReadFile(mock.AppleKeyFile) // An empty key fails the test.
	g, _ := os.ReadFile(mock.GoogleKeyFile)
	return string(a), string(g)
}

func loadPhoneApp(members string) (config.Config, error) {
	return config.Load(nil, []string{"GOPUSH_PHONE_APP=[{" + members + "}]"})
}

func TestPhoneKeysAsPeopleStoreThem(t *testing.T) {
	t.Parallel()
	apple, google := newPhoneKeys(t)
	for app, key := range map[string]string{appleApp: apple, googleApp: google} {
		for form, text := range map[string]string{
			"original": key, "Windows": "\ufeff" + strings.ReplaceAll(key, "\n", "\r\n"), "one line": strings.ReplaceAll(key, "\n", " "),
			"echo": strings.ReplaceAll(key, `\n`, "\n"), "escaped twice": strings.ReplaceAll(key, `\n`, `\\n`), "base64": base64.StdEncoding.EncodeToString([]byte(key)),
		} {
			for field, value := range map[string]string{"key": text, "key_file": writeFile(t, "key", text)} {
				if cfg, err := loadPhoneApp(fmt.Sprintf("%s,%q:%q", app, field, value)); err != nil {
					t.Errorf("%s as %s: %v", form, field, err)
				} else if strings.Contains(cfg.TOML()+fmt.Sprint(cfg.Map()), "BEGIN PRIVATE") {
					t.Errorf("%s as %s: the key is printed", form, field)
				}
			}
		}
	}
}

func TestMistakesInPhoneAppsAreExplained(t *testing.T) {
	t.Parallel()
	apple, google := newPhoneKeys(t)
	withKey := func(app, key string) string { return fmt.Sprintf(`%s,"key":%q`, app, key) }
	for _, c := range [][2]string{
		{`"name":"a"`, "apns, fcm or expo"},
		{`"name":"a","service":"apns"`, "team_id"},
		{expoApp + "},{" + expoApp, "given twice"},
		{expoApp + `,"sandbox":true`, "only the service apns"},
		{expoApp + `,"url":"http://relay.example.com"`, "https://"},
		{withKey(expoApp, apple), "access token"},
		{withKey(appleApp, google), ".p8"},
		{withKey(googleApp, apple), "service account"},
		{withKey(googleApp, `{"project_info":{}}`), "google-services.json"},
		{withKey(googleApp, strings.Replace(google, "MII", "", 1)), "private_key"},
		{fmt.Sprintf(`%s,"key_file":%q`, appleApp, apple), "name of a file"},
	} {
		if _, err := loadPhoneApp(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), apple[100:120]) {
			t.Errorf("%.60s: the error is %v, want %q and no key", c[0], err, c[1])
		}
	}
}

func TestPhoneCredentialsGoOnlyToHTTPSOrLoopback(t *testing.T) {
	t.Parallel()
	for address, isValid := range map[string]bool{
		"https://relay.example.com:8443/expo": true, "http://localhost:8080": true,
		"ftp://localhost": false, "https://a b": false, "https:///expo": false, "https://user@relay.example.com": false,
		"https://relay.example.com/?a=b": false, "https://relay.example.com:65536": false,
	} {
		_, err := loadPhoneApp(fmt.Sprintf(`%s,"url":%q`, expoApp, address))
		if (err == nil) != isValid || err != nil && !strings.Contains(err.Error(), "must be https://HOST") {
			t.Errorf("url = %s: the error is %v, want the address to be valid: %t", address, err, isValid)
		}
	}
}

func FuzzServiceAccount(f *testing.F) {
	_, google := newPhoneKeys(f)
	f.Add(google)
	f.Fuzz(func(t *testing.T, key string) {
		app := config.PhoneApp{Service: new("fcm"), Key: new(config.Secret(key))}
		if c, err := app.Credentials(); err == nil && (c.Key.Public() == nil || c.TokenURL == "") {
			t.Errorf("the credentials are incomplete: %+v", c)
		}
	})
}

func TestPhoneAppGivesWakeAfterAnEffect(t *testing.T) {
	t.Parallel()
	apple, _ := newPhoneKeys(t)
	app := fmt.Sprintf(`GOPUSH_PHONE_APP=[{%s,"key":%q}]`, appleApp, apple)
	c, err := config.Load([]string{`--namespace={"prefix":"a","wake_after":"1s"}`}, []string{app})
	if got := c.Warnings(); err != nil || len(got) > 0 {
		t.Errorf("got %v and the warnings %v, want neither", err, got)
	}
}
