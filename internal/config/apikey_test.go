package config_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

const serviceSecret = "9f86d081884c7d659a2feaa0c55ad015"

func TestAPIKeysWithTheirOwnRights(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "keys", "billing\tpush  read push prefix=billing: prefix=inbox:billing# secret=a:"+serviceSecret+"\r\nops:with spaces "+serviceSecret)
	c := load(t, []string{"--api-keys-file", file, "--api-keys", "watch read secret=b" + serviceSecret + ",both read push secret=c" + serviceSecret})

	want := []config.APIKey{
		{Name: "ops", Secret: "with spaces " + serviceSecret, Rights: []string{"read", "push", "admin"}},
		{Name: "both", Secret: "c" + serviceSecret, Rights: []string{"read", "push"}},
		{Name: "watch", Secret: "b" + serviceSecret, Rights: []string{"read"}},
		{Name: "billing", Secret: "a:" + serviceSecret, Rights: []string{"read", "push"}, Prefixes: []string{"billing:", "inbox:billing#"}},
	}
	if diff := cmp.Diff(want, c.AllAPIKeys()); diff != "" {
		t.Errorf("AllAPIKeys differs:\n%s", diff)
	}
	if full := c.FullAPIKeys(); len(full) != 1 || full[0].Name != "ops" {
		t.Errorf("FullAPIKeys = %v, want only ops", full)
	}
	const printed = "billing read push prefix=billing: prefix=inbox:billing# secret=***"
	if text := c.TOML(); !strings.Contains(text, printed) || strings.Contains(text, serviceSecret) {
		t.Errorf("the printed settings lack %q, or have a secret", printed)
	}
}

func TestMistakesInAnAPIKeyNameTheLineAndNoSecret(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"billing admin secret=S":                         "the API key billing: word 2 is admin",
		"billing write secret=S":                         "word 2 is none of push, read",
		"billing push S":                                 "word 3 is none of push, read",
		"billing push prefix = a: secret=S":              "word 3 is none of push, read",
		"billing prefix=a: secret=S":                     "there are no permissions",
		"billing push prefix=a:":                         "does not end with secret=",
		"billing push secret= S":                         "word 3 has no secret",
		"billing push secret=S prefix=a:":                "word 4 follows secret=",
		"billing push secret=S # a comment":              "word 4 follows secret=",
		"billing push,read secret=S":                     "word 2 contains a comma",
		"billing push prefix=a:,b: secret=S":             "word 3 contains a comma",
		"billing push secret=S,S":                        "word 3 contains a comma",
		"billing push prefix= secret=S":                  "word 3 has no prefix",
		"billing push prefix=$ secret=S":                 "$gopush:",
		"billing push prefix=$gopush:ev secret=S":        "$gopush:",
		"billing push prefix=a:* secret=S":               "no wildcards",
		`billing push prefix="a:" secret=S`:              "quotation marks",
		"billing push prefix=a\x01 secret=S":             "control characters",
		"push read secret=S":                             "has no name",
		`"billing" push secret=S`:                        "quotation marks",
		"S write secret=billing":                         ": word 2 is none",
		"billing\u00a0push\u00a0prefix=a:\u00a0secret=S": "no-break spaces",
		"billing service:S":                              "an API key is NAME:SECRET, or",
	} {
		file := writeFile(t, "keys", "# services\n"+strings.ReplaceAll(line, "S", serviceSecret))
		_, err := config.Load([]string{"--api-keys-file", file}, nil)
		expectRefusal(t, line, err, file+":2: ", want)

		_, err = config.Load(nil, []string{"GOPUSH_API_KEYS=" + strings.ReplaceAll(line, "S", serviceSecret)})
		if !strings.Contains(line, ",") { // In a variable, a comma ends the API key.
			expectRefusal(t, line, err, "GOPUSH_API_KEYS", want)
		}
		expectRefusal(t, line, err)
	}
}

// expectRefusal checks that err has all the given texts, and does not contain serviceSecret.
func expectRefusal(t *testing.T, input string, err error, texts ...string) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), serviceSecret) {
		t.Errorf("%q: got the error %v, want one without the secret", input, err)
		return
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q: the error %q lacks %q", input, err, text)
		}
	}
}

func TestLimitsOfAnAPIKeyCannotBeLost(t *testing.T) {
	t.Parallel()
	const limited = "billing push prefix=billing: secret=" + serviceSecret
	for _, tt := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--api-keys-read", limited}, "api_keys_read takes only NAME:SECRET"},
		{[]string{"--api-keys-push", limited}, "api_keys_push takes only NAME:SECRET"},
		{[]string{"--api-keys-read-file", writeFile(t, "keys", limited)}, "keys:1: api_keys_read takes only NAME:SECRET"},
		{[]string{"--api-keys-push-file", writeFile(t, "keys", limited)}, "keys:1: api_keys_push takes only NAME:SECRET"},
		{[]string{"--api-keys", limited + ",ops:" + serviceSecret}, "billing and ops have the same secret"},
		{[]string{"--api-keys", limited, "--api-keys-push", "shop:" + serviceSecret}, "billing and shop have the same secret"},
		{[]string{"--api-keys", limited + ",prefix=inbox:billing#"}, "a part of another one"},
		{[]string{"--api-keys", "billing push secret=SECRET"}, "the API key billing: the secret has fewer than 8 bytes"},
		{[]string{"--api-keys-file", writeFile(t, "keys", "\nbilling push secret=SECRET")}, "keys:2): the API key billing: the secret has fewer"},
		{[]string{"--api-keys-file", writeFile(t, "keys", "ops:"+serviceSecret+"\n"+limited)}, "keys:2): the API keys billing and ops have the same"},
		{[]string{"--api-keys-file", writeFile(t, "keys", limited+"\n"+limited+"2")}, "keys:2): the name billing is given twice"},
		{[]string{"--api-keys", serviceSecret + " push secret=production"}, "seem to be swapped"},
	} {
		_, err := config.Load(tt.flags, nil)
		expectRefusal(t, strings.Join(tt.flags, " "), err, tt.want)
	}
}

func TestLimitsWithoutEffectCauseAWarning(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string][]string{
		"limit nothing there": {"--api-keys", "billing: push prefix=billing: secret=" + serviceSecret},
		"no colon after":      {"--api-keys", "billing:" + serviceSecret + " push"},
		"do not limit it":     {"--api-keys", "billing push prefix=billing: secret=" + serviceSecret, "--api-keys-on-loopback=false"},
	} {
		c := load(t, flags)
		expectRefusal(t, flags[1], c.Warnings(), want)
	}
}

// FuzzAPIKey checks that version 0.14.0 accepts a text exactly if it has the form NAME:SECRET here,
// and with the same meaning. Any other text is refused without its secret, or keeps all its limits.
func FuzzAPIKey(f *testing.F) {
	for _, text := range []string{
		"ops:@", "ops:a b @", "ops: push secret=@", "a push secret=@", "a read push prefix=a: prefix=b# secret=x:@", "a\tpush\u00a0secret=@",
		"a push secret=@ prefix=b", "a push @", "@ push secret=a", "a admin secret=@", "a push prefix=@* secret=", ":@", "",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ReplaceAll(text, "@", serviceSecret)
		var key config.APIKey
		err := key.UnmarshalText([]byte(text))

		name, secret, _ := strings.Cut(strings.TrimSpace(text), ":")
		isReleasedForm := name != "" && !strings.ContainsAny(name, " \t\"'") && secret != ""
		if isReleasedForm && err != nil && len(strings.Fields(name)) > 1 {
			return // A name never could have spaces, although only some kinds were refused.
		}
		if isReleasedForm {
			if want := (config.APIKey{Name: name, Secret: secret}); err != nil || !cmp.Equal(key, want) {
				t.Fatalf("%q has changed its meaning: %v, %v", text, key, err)
			}
			return
		}
		if err != nil {
			expectRefusal(t, text, err)
			return
		}

		if len(key.Rights) == 0 || slices.Contains(key.Rights, "admin") || slices.Contains(key.Prefixes, "") {
			t.Errorf("%q has the rights %q and the prefixes %q", text, key.Rights, key.Prefixes)
		}
		words := strings.Fields(text)
		if words[len(words)-1] != "secret="+key.Secret || strings.Contains(text, ",") {
			t.Errorf("%q is accepted with the secret %q", text, key.Secret)
		}
		for _, word := range words {
			if prefix, isPrefix := strings.CutPrefix(word, "prefix="); isPrefix && !slices.Contains(key.Prefixes, prefix) {
				t.Errorf("%q has lost the prefix %q", text, prefix)
			}
		}
	})
}
