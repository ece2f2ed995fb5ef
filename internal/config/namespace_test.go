package config_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
	"gopush/internal/namespace"
)

const namespacesTOML = `
[[namespace]]
prefix = "chat:"
publish = "everybody"
presence = "everybody"
max_stored = 10_000
expire = "30d"

[[namespace]]
prefix = 'chat:a,b\'
presence = "off"
recovery = "cache"
client_publish_bytes = "1KiB"
`

const (
	firstNamespaceJSON  = `{"prefix":"chat:","publish":"everybody","presence":"everybody","max_stored":10000,"expire":"30d","history":null}`
	secondNamespaceJSON = `{"prefix":"chat:a,b\\", "presence":"off", "recovery":"cache", "client_publish_bytes":1024}`
	namespacesJSON      = "[" + firstNamespaceJSON + ",\n" + secondNamespaceJSON + "]"
)

func loadNamespaces(t *testing.T, file string) (config.Config, error) {
	t.Helper()
	return config.Load([]string{"--config", writeFile(t, "gopush.toml", file)}, nil)
}

func TestAllSourcesGiveTheSameNamespaces(t *testing.T) {
	t.Parallel()
	want, err := loadNamespaces(t, namespacesTOML)
	if err != nil {
		t.Fatal(err)
	}
	p := want.NamespaceTable().For(`chat:a,b\1`)
	if p.Publish.Class != namespace.Everybody || p.KeepsPresence || !p.Cache || p.MaxStored != 10000 || p.Expire != 30*24*time.Hour || p.PublishLimits.Bytes != 1024 {
		t.Errorf("the policy is %+v, want the settings of both namespaces", p)
	}
	other := writeFile(t, "other.toml", "[[namespace]]\nprefix = 'replaced'")
	for name, source := range map[string]struct{ args, environ []string }{
		"variable":        {[]string{"--config", other}, []string{"GOPUSH_NAMESPACE=" + namespacesJSON}},
		"quoted variable": {nil, []string{"GOPUSH_NAMESPACE='" + namespacesJSON + "'"}},
		"flag":            {[]string{"--config", other, "--namespace", namespacesJSON}, nil},
		"repeated flag":   {[]string{"--namespace", firstNamespaceJSON, "--namespace", secondNamespaceJSON}, nil},
		"printed file":    {[]string{"--config", writeFile(t, "printed.toml", want.TOML())}, nil},
	} {
		got, err := config.Load(source.args, source.environ)
		if diff := cmp.Diff(want.Namespaces, got.Namespaces); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
	if reloadable, fixed := config.Changes(config.Default(), want); !slices.Equal(reloadable, []string{"namespace"}) || len(fixed) > 0 {
		t.Errorf("Changes = %v, %v, want namespace as reloadable", reloadable, fixed)
	}
}

func TestExampleNamespaceLoads(t *testing.T) {
	t.Parallel()
	_, example, _ := strings.Cut(config.Example(), "# [[namespace]]\n")
	c, err := loadNamespaces(t, "[[namespace]]\n"+strings.ReplaceAll(example, "#   ", ""))
	if err != nil || c.NamespaceTable().For("chat:1").MaxStored != 10000 {
		t.Errorf("the example gives %+v, %v", c.Namespaces, err)
	}
}

func TestRulesAndSlowConsumersAreTranslated(t *testing.T) {
	t.Parallel()
	c, err := config.Load([]string{
		"--rules", "a=publish:users", "--slow-consumers", "a=drop,ab=drop", "--namespace", `{"prefix":"ab","slow_consumers":"latest"}`,
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	a, ab := c.NamespaceTable().For("a"), c.NamespaceTable().For("ab")
	if a.Access != (namespace.Access{}) || ab.WithRules.Publish.Class != namespace.Users || ab.WithRules.Subscribe.Class != namespace.Token {
		t.Errorf("the rule gives %+v and %+v, want it for Centrifuge clients only", a.Access, ab.WithRules)
	}
	if a.SlowConsumers != namespace.SlowDrop || ab.SlowConsumers != namespace.SlowLatest {
		t.Errorf("the policies are %v and %v, want drop and latest", a.SlowConsumers, ab.SlowConsumers)
	}
}

func TestMistakesInNamespacesNameTheirPlace(t *testing.T) {
	t.Parallel()
	const start = "[[namespace]]\nprefix = 'a'\n[[namespace]]\n"
	directory := regexp.MustCompile(`[^( ]*gopush\.toml`)
	for file, want := range map[string]string{
		start + "prefix = 'b'\nsubscibe = 'users'":      `namespace "b": subscibe (FILE:5): a namespace has no such setting; did you mean subscribe?`,
		start + "prefix = 'b'\nhistory_ttl = '1h'":      `did you mean expire?`,
		start + "prefix = 'b'\nauth = 'token'":          `namespace "b": auth (FILE:5): this is a setting of the whole node`,
		start + "prefix = 'b'\npublic = ':80'":          `put it above the first [[namespace]]; or did you mean publish?`,
		start + "prefix = 'b'\ncolor = 1":               `it has prefix, subscribe, publish`,
		start + "prefix = 'b'\npresence = true":         `namespace "b": presence = true (FILE:5): must be one of off, nobody, token`,
		start + "prefix = 'b'\nmax_stored = 0":          `max_stored = 0 (FILE:5): must be 1 or more`,
		start + "prefix = 'b'\nmax_stored = 1.5":        `must be a whole number`,
		start + "prefix = 'b'\nexpire = 60":             `expire = 60 (FILE:5): a duration is a number with a unit`,
		start + "prefix = 'b'\nexpire = '1ms'":          `namespace "b": expire (FILE): must be 1s or more, or 0s`,
		start + "prefix = 1":                            `namespace number 2: prefix = 1 (FILE:4): must be text in quotes`,
		start + "prefix = 'a'":                          `namespace "a" (FILE): the prefix is given twice`,
		start + `prefix = "a\n"`:                        `no key begins with this prefix`,
		start + "prefix = 'b'\npublish = 'backend'":     `hooks.publish: missing`,
		start + "publish = 'users'":                     `namespace number 2 (FILE:3): prefix is missing`,
		"[namespace]\nprefix = 'a'":                     `namespace (FILE:1): each namespace begins with the line [[namespace]]`,
		"[[namespaces]]\nprefix = 'a'":                  `namespaces (FILE:1): no such setting; did you mean namespace?`,
		`namespace = ["a"]`:                             `the value must be a list of objects`,
		`namespace = '[{"prefix":"a"}] x'`:              `it is a list of namespaces in JSON`,
		`namespace = [{prefix = "a", publish = "all"}]`: `namespace "a": publish = "all" (FILE:1): must be one of`,
		start + "prefix = 'b'\nredis = 1":               `redis (FILE:5): this is a setting of the whole node`,
		`namespace = '[{“prefix”:“a”}]'`:                `“ is no quotation mark here`,
	} {
		_, err := loadNamespaces(t, file)
		if got := directory.ReplaceAllString(fmt.Sprint(err), "FILE"); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", file, got, want)
		}
	}
}

func TestSettingsThatContradictPersonalAreRefused(t *testing.T) {
	t.Parallel()
	const own = "[[namespace]]\nprefix = 'a:'\npersonal = true\n"
	const next = own + "[[namespace]]\n"
	for file, want := range map[string]string{
		own + "require_owner = true":                                              "<nil>",
		own + "require_owner = false":                                             "require_owner = false is not possible",
		own + "subscribe_markers = '$#'":                                          "subscribe_markers cannot be set",
		next + "prefix = ''\nsubscribe_markers = '$'":                             "subscribe_markers cannot be set or inherited",
		next + "prefix = ''\npersonal = true":                                     "the key of the events",
		next + "prefix = 'b#c'\npersonal = true":                                  "a part of a user's ID",
		next + "prefix = 'a:#b'\npersonal = false":                                "a part of a user's ID",
		next + "prefix = 'a:b#'\npersonal = false":                                "<nil>",
		next + "prefix = 'a:b#'\ninbox = true\npersonal = false":                  "an inbox whose prefix ends in #",
		next + "prefix = 'a:b:'\npersonal = false":                                "<nil>",
		next + "prefix = 'a:b#'\ninbox = true":                                    "<nil>",
		next + "prefix = 'a:b#c#'\ninbox = true":                                  "must have only one #",
		"personal_key_prefix = 'a:#'\n" + own:                                     "<nil>",
		"personal_key_prefix = 'b#'\n" + next + "prefix = 'b#'\npersonal = false": "cannot be set for personal_key_prefix",
		"personal_key_prefix = 'a:#b#'\n" + own:                                   "must have only one #",
		own + "[[pusher]]\nid = '1'\nkey = 'k'\nsecret = 's'\nprefix = 'a:p:'":    "overlaps a namespace with personal",
	} {
		if _, err := loadNamespaces(t, file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q gives %v, want %s", file, err, want)
		}
	}
}

func TestDoubtfulNamespacesCauseWarnings(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		`{"prefix":"a","key_events":true}`:                                               "while events are off",
		`{"prefix":"a","publish":"users"}`:                                               "no client can be a user",
		`{"prefix":"a","subscribe":"token"}`:                                             "no token is valid",
		`{"prefix":"a","recovery":"cache","expire":"0s"}`:                                "only pushes with their own expire are stored",
		`{"prefix":"a","join_leave":"all"}`:                                              "no effect without presence",
		`[{"prefix":"a","recovery":"cache"},{"prefix":"ab","expire":"0s"}]`:              "only pushes with their own expire are stored",
		`[{"prefix":"a","expire":"0s"},{"prefix":"ab","recovery":"cache"}]`:              "only pushes with their own expire are stored",
		`{"prefix":"a","require_owner":true,"subscribe_markers":"$"}`:                    "refuses all keys but personal ones",
		`{"prefix":"a","inbox":true,"wake_after":"1m","expire":"0s"}`:                    "messages expire before wake_after",
		`[{"prefix":"a","inbox":true,"wake_after":"1m"},{"prefix":"ab","expire":"30s"}]`: "messages expire before wake_after",
	} {
		c, err := config.Load([]string{"--namespace", list}, nil)
		if got := c.Warnings(); err != nil || len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("%s gives %v and the warnings %v, want %q", list, err, got, want)
		}
	}
}

func TestEffectiveNamespacesCauseNoWarning(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{
		`--namespace={"prefix":"a","join_leave":"all","presence":"everybody"}`,
		`--namespace={"prefix":"a","join_leave":"off"}`,
		`--namespace={"prefix":"a","key_events":true} --events`,
		`--namespace={"prefix":"a","require_owner":true}`,
		`--namespace={"prefix":"a","require_owner":true,"subscribe_markers":"$#"} --rules-ignore-markers`,
		`--namespace={"prefix":"a","wake_after":"1s"} --webpush.contact=mailto:a@example.com`,
		`--namespace={"prefix":"a:","require_owner":true,"personal":true} --rules-ignore-markers`,
		`--namespace={"prefix":"a#","require_owner":true,"inbox":true} --rules-ignore-markers`,
	} {
		c, err := config.Load(append(strings.Fields(flags), "--jwt.hmac-secret=0123456789abcdef"), nil)
		if got := c.Warnings(); err != nil || len(got) > 0 {
			t.Errorf("%s gives %v and the warnings %v, want none", flags, err, got)
		}
	}
}

func TestClientsCanBeUsersWithoutAKeyForJWTs(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--auth=token", "--hooks.connect=http://127.0.0.1:3000"} {
		c := load(t, []string{flag, `--namespace={"prefix":"a","publish":"users"}`})
		if got := c.Warnings(); len(got) > 0 {
			t.Errorf("%s gives the warnings %v, want none", flag, got)
		}
	}
}

func FuzzNamespacesLoadAgainWhenPrinted(f *testing.F) {
	f.Add(namespacesJSON)
	f.Add(`{"prefix":"","key_events":"true","expire":0}`)
	f.Fuzz(func(t *testing.T, text string) {
		want := config.Default()
		if want.Namespaces.UnmarshalText([]byte(text)) != nil || want.Validate() != nil {
			return
		}
		got, err := loadNamespaces(t, want.TOML())
		if diff := cmp.Diff(want.Namespaces, got.Namespaces); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	})
}
