package auth_test

import (
	"testing"

	"gopush/internal/auth"
)

const (
	nobody    = auth.Nobody
	withToken = auth.TokenHolders
	users     = auth.Users
	everybody = auth.Everybody
)

func TestTheLongestPrefixDecides(t *testing.T) {
	t.Parallel()
	rules := auth.Rules{
		{Prefix: "chat/", Subscribe: users, Publish: users, History: users},
		{Prefix: "chat/news", Subscribe: everybody},
		{Prefix: "c", Subscribe: withToken},
	}
	for key, want := range map[string]auth.Rule{
		"chat/1":    rules[0],
		"chat/":     rules[0],
		"chat/news": rules[1],
		"chat/new":  rules[0],
		"chat":      rules[2],
		"other":     {},
		"":          {},
	} {
		if got := rules.For(key); got != want {
			t.Errorf("For(%q) = %+v, want %+v", key, got, want)
		}
	}
}

func TestDefaultRules(t *testing.T) {
	t.Parallel()
	open := auth.Rule{Subscribe: everybody, History: everybody}
	closed := auth.Rule{Subscribe: withToken, History: withToken}
	private := closed
	private.Prefix = "$"
	for _, tt := range []struct {
		auth, key string
		want      auth.Rule
	}{
		{"none", "news", open},
		{"none", "a$", open},
		{"none", "$news", private},
		{"token", "news", closed},
		{"token", "$news", closed},
		{"", "news", closed},
	} {
		if got := auth.DefaultRules(tt.auth).For(tt.key); got != tt.want {
			t.Errorf("DefaultRules(%q).For(%q) = %+v, want %+v", tt.auth, tt.key, got, tt.want)
		}
	}
}

// The defaults apply only to keys that no rule matches. A rule for all keys also matches keys that
// begin with $.
func TestDefaultsAreForKeysWithoutARule(t *testing.T) {
	t.Parallel()
	defaults := auth.DefaultRules("none")
	for _, tt := range []struct {
		name, prefix, key string
		want              auth.ClientClass
	}{
		{"rule for all keys", "", "$a", nobody},
		{"rule for the same prefix", "$", "$a", nobody},
		{"rule for a longer prefix that does not match", "$b", "$a", withToken},
		{"rule for a longer prefix that matches", "$a", "$a", nobody},
		{"rule for other keys", "chat/", "news", everybody},
	} {
		rules := auth.Rules{{Prefix: tt.prefix}}.WithFallback(defaults)
		if got := rules.For(tt.key).Subscribe; got != tt.want {
			t.Errorf("%s: For(%q).Subscribe = %d, want %d", tt.name, tt.key, got, tt.want)
		}
	}
	if len(defaults) != 2 {
		t.Errorf("the defaults have changed: %+v", defaults)
	}
}

func TestClientClassMembership(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		user    string
		invited bool
		want    map[auth.ClientClass]bool
	}{
		{"", false, map[auth.ClientClass]bool{everybody: true}},
		{"", true, map[auth.ClientClass]bool{everybody: true, withToken: true}},
		{"42", false, map[auth.ClientClass]bool{everybody: true, users: true}},
		{"42", true, map[auth.ClientClass]bool{everybody: true, users: true, withToken: true}},
	} {
		for _, class := range []auth.ClientClass{nobody, withToken, users, everybody} {
			if got := class.Includes(tt.user, tt.invited); got != tt.want[class] {
				t.Errorf("ClientClass(%d).Includes(%q, %v) = %v, want %v", class, tt.user, tt.invited, got, tt.want[class])
			}
		}
	}
}

func TestMarkersReserveKeys(t *testing.T) {
	t.Parallel()
	rules := auth.Rules{
		{Subscribe: users, Publish: everybody, History: nobody},
		{Prefix: "$open", Subscribe: users, Publish: everybody},
		{Prefix: "old/", Subscribe: users, Publish: everybody, IgnoreMarkers: true},
	}
	for _, tt := range []struct {
		key, user string
		reserved  bool
	}{
		{"room", "17", false},
		{"$room", "17", true},
		{"$room#17", "17", true},
		{"$open", "17", false},
		{"$open#18", "17", true},
		{"inbox#17", "17", false},
		{"#17", "17", false},
		{"inbox#17,18", "18", false},
		{"inbox#17,18", "1", true},
		{"inbox#17,18", "17,18", true},
		{"inbox#17#18", "17", true},
		{"inbox#17,", "", true},
		{"old/inbox#17", "99", false},
	} {
		want := rules.For(tt.key)
		if tt.reserved {
			want.Subscribe, want.Publish = withToken, withToken
		}
		if got := rules.ForUser(tt.key, tt.user); got != want {
			t.Errorf("ForUser(%q, %q) = %+v, want %+v", tt.key, tt.user, got, want)
		}
	}
}
