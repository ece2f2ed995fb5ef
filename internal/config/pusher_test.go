package config_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/feature/events"
)

const pusherTOML = "[[pusher]]\nid = \"1\"\nkey = \"app-key\"\nsecret = \"an own long secret\"\n"

func TestPusherAppsAreTheSameInTheFileAndTheVariable(t *testing.T) {
	t.Parallel()
	file, err := loadNamespaces(t, pusherTOML+"client_events = true\nresume = '1h'\nwebhook_url = 'https://a:hidden@example.com/p'\n")
	if err != nil {
		t.Fatal(err)
	}
	const list = `[{"id":1,"key":"app-key","secret":"an own long secret","client_events":true,"resume":"1h","webhook_url":"https://a:hidden@example.com/p"}]`
	variable, err := config.Load(nil, []string{"GOPUSH_PUSHER=" + list})
	if err != nil || !reflect.DeepEqual(file.Pusher, variable.Pusher) || file.Pusher[0].KeyPrefix() != "pusher:1:" || len(file.Warnings()) > 0 {
		t.Errorf("the file gives %v with the warnings %v, and the variable %v, %v", file.Map()["pusher"], file.Warnings(), variable.Map()["pusher"], err)
	}
	printed := fmt.Sprint(file.Map()["pusher"]) + file.TOML()
	if strings.Contains(printed, "hidden") || strings.Contains(printed, `= "an own long secret"`) || strings.Contains(printed, "secret:a long") {
		t.Errorf("the printed settings reveal a secret:\n%s", printed)
	}
}

func TestPusherMistakesAreExplained(t *testing.T) {
	t.Parallel()
	const second = "[[pusher]]\nid = '2'\nsecret = 'another long secret'\n"
	for file, want := range map[string]string{
		pusherTOML + "prefix = ''":                                                  "must not be empty",
		pusherTOML + "prefix = '$'":                                                 "overlaps " + events.Key,
		pusherTOML + "prefix = '" + events.Key + "x'":                               "overlaps " + events.Key,
		"personal_key_prefix = 'pusher:1:u#'\n" + pusherTOML:                        "overlaps the personal keys",
		pusherTOML + second + "key = 'k'\nprefix = 'pusher:'":                       `overlaps the prefix "pusher:1:" of pusher "1"`,
		pusherTOML + second + "key = 'k'\nold_key = 'app-key'":                      "has the same key",
		pusherTOML + pusherTOML:                                                     "the ID is given twice",
		pusherTOML + "resume_from_id = true":                                        "also set resume",
		pusherTOML + "webhook_url = 'example.com'":                                  "must be https://",
		pusherTOML + "secret_file = 'x'":                                            "leave one out",
		pusherTOML + "app_secret = 'an own long secret'":                            "gopush.toml:5): a Pusher app has no such setting; did you mean secret?",
		pusherTOML + "auth = 'token'":                                               "above the first [[pusher]]",
		pusherTOML + "old_secret = ['an own long secret']":                          "must be text in quotes",
		pusherTOML + "webhook_events = ''":                                          "must list one or more of",
		pusherTOML + "webhook_events = 'member_added,joined'":                       "must list one or more of",
		pusherTOML + "webhook_url = 'https:///events'":                              "must be https://",
		pusherTOML + "webhook_url = 'https://a b/'":                                 "must be https://",
		pusherTOML + "webhook_url = 'https://example.com:65536/'":                   "must be https://",
		pusherTOML + "prefix = '" + strings.Repeat("p", 101) + "'":                  "at most 100 bytes",
		pusherTOML + "[[namespace]]\nprefix = 'pusher:1:u#'\ninbox = true":          "a namespace with inbox = true",
		second + "key = 'a:b'":                                                      "1 to 128 letters",
		"[[pusher]]\nid = 1\nkey = 'known-to-clients'\nsecret = 'known-to-clients'": "must differ from key",
		strings.Replace(pusherTOML, `"1"`, `"1:2"`, 1):                              "1 to 64 letters",
		strings.Replace(pusherTOML, "[[pusher]]", "[pusher]", 1):                    "two pairs of brackets",
		second:                                   "use the app key",
		"[[pusher]]\nid = 1\nkey = 'k'":          "set secret or secret_file",
		"pusher = '{secret=an own long secret}'": "a list of Pusher apps in JSON",
	} {
		if _, err := loadNamespaces(t, file); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "an own long secret") {
			t.Errorf("the file\n%s\ngets %v, want %q and no secret", file, err, want)
		}
	}
}

func TestDoubtfulPusherAppsCauseWarnings(t *testing.T) {
	t.Parallel()
	const wakes = "events = true\n" + pusherTOML + "[[namespace]]\nwake_after = '1s'\n"
	for file, want := range map[string]string{
		strings.Replace(pusherTOML, `secret"`, `secret "`, 1): "ends with a space",
		wakes + "prefix = 'pusher:1:private-'":                "only stored events wake users",
		wakes + "prefix = 'chat:'":                            "",

		strings.Replace(wakes, "[[namespace]]", "resume = '1h'\n[[namespace]]", 1) + "prefix = 'pusher:1:private-'": "",
	} {
		c, err := loadNamespaces(t, file)
		if found := c.Warnings(); err != nil || (len(found) > 0) != (want != "") || !strings.Contains(found.Error(), want) {
			t.Errorf("%q gives %v and the warnings %v, want %q", file, err, found, want)
		}
	}
}
