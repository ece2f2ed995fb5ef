package auth_test

import (
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/auth"
)

func TestAPIKeys(t *testing.T) {
	t.Parallel()
	keys := auth.NewAPIKeys(map[string]string{"shop": "s3cret", "crm": "other", "nobody": ""})
	tests := []struct {
		name, secret string
		keys         *auth.APIKeys
		want         string
		ok           bool
	}{
		{"first", "s3cret", keys, "shop", true},
		{"second", "other", keys, "crm", true},
		{"wrong", "s3creT", keys, "", false},
		{"prefix of a secret", "s3cre", keys, "", false},
		{"secret with a suffix", "s3cret2", keys, "", false},
		{"empty, though a name has an empty secret", "", keys, "", false},
		{"none configured", "s3cret", nil, "", false},
		{"the zero value", "s3cret", &auth.APIKeys{}, "", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			name := ""
			found := tt.keys.Find(tt.secret)
			if found != nil {
				name = found.Name
			}
			if name != tt.want || (found != nil) != tt.ok {
				t.Errorf("Find(%q) = %v, want %q, %v", tt.secret, found, tt.want, tt.ok)
			}
		})
	}
	if n := keys.Len(); n != 2 {
		t.Errorf("Len() = %d, want 2: an empty secret is no key", n)
	}
}

// A secret that two API keys have, which a valid configuration never allows, gets the rights of the
// later one.
func TestRightsOfAPIKeys(t *testing.T) {
	t.Parallel()
	keys := auth.NewAPIKeys(map[string]string{"ops": "all", "both": "twice"}).
		With(auth.APIKey{Name: "both", Rights: []string{auth.Read}}, "twice").
		With(auth.APIKey{Name: "shop", Rights: []string{auth.Push}}, "send")
	for secret, rights := range map[string][]string{"all": {auth.Read, auth.Push, auth.Admin}, "twice": {auth.Read}, "send": {auth.Push}} {
		key := keys.Find(secret)
		for _, right := range []string{auth.Read, auth.Push, auth.Admin} {
			err := key.CheckRight(right)
			if want := slices.Contains(rights, right); (err == nil) != want {
				t.Errorf("%v with the rights %v: CheckRight(%q) = %v", key, rights, right, err)
			}
			if err != nil && (!strings.Contains(err.Error(), "the right "+right) || !strings.Contains(err.Error(), key.Name)) {
				t.Errorf("CheckRight(%q) = %q, want it to name the key and the right", right, err)
			}
		}
	}
}

func TestLimitedAPIKeyHasItsRightsOnlyForItsOwnKeys(t *testing.T) {
	t.Parallel()
	key := &auth.APIKey{Name: "billing", Rights: []string{auth.Push}, Prefixes: []string{"billing:", "inbox:billing#"}}
	for _, right := range []string{auth.Read, auth.Push, auth.Admin, auth.AnyRight} {
		if key.CheckRight(right) == nil {
			t.Errorf("CheckRight(%q) admits an API key with prefixes", right)
		}
	}
	if err := key.CheckKey(auth.Push, "inbox:billing"); err == nil || !strings.Contains(err.Error(), "write # as %23") {
		t.Errorf("CheckKey of a key that was cut off = %v, want advice about the #", err)
	}
	for name, isOwn := range map[string]bool{
		"billing:": true, "billing:1": true, "inbox:billing#ada": true,
		"": false, "billing": false, "Billing:1": false, "$billing:1": false, "a:billing:1": false, "inbox:billing": false,
	} {
		if err := key.CheckKey(auth.Push, name); (err == nil) != isOwn {
			t.Errorf("CheckKey(push, %q) = %v", name, err)
		}
		if key.CheckKey(auth.Read, name) == nil {
			t.Errorf("CheckKey(read, %q) admits an API key that may only push", name)
		}
	}
}
