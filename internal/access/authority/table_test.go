package authority_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

var update = flag.Bool("update", false, "rewrite testdata/table.txt")

const legend = `The table of access. A change of this file changes who may use a key, so review each line.
To rewrite it, run "go test ./internal/access/authority -update".

Each column is a client of table_test.go. Its cells stand for subscribe, publish, history, presence,
count and resume, with y for yes, ? for "ask the backend", t for "needs a token" and - for no.
`

// apps owns the keys that begin with "app:". Those that contain "private" need a signature.
type apps struct{}

func (apps) UserOfKey(string) string { return "" }

func (apps) OwnsKey(key string) (isOwned, isPrivate bool) {
	return strings.HasPrefix(key, "app:"), strings.Contains(key, "private")
}

// A column is a client. Those that have a user belong to "ann".
type column struct {
	name string
	grant.Request
}

func columns(key string) []column {
	ann, listing := &message.Bearer{}, &message.Bearer{Keys: []string{key}}
	ann.User, listing.User = "ann", "ann"
	user, listed := message.Credential{Kind: message.ConnectionToken, Bearer: ann}, message.Credential{Kind: message.ConnectionToken, Bearer: listing}
	token, bare := message.Credential{Kind: message.KeyJWT}, message.Credential{Kind: message.BareHookAnswer}
	writerToken, writerAnswer := token, bare
	writerToken.AllowsPublish, writerAnswer.AllowsPublish = true, true
	return []column{
		// These clients send a credential with each key.
		{"anon", grant.Request{User: "ann"}}, // Only the token for another key has named the user.
		{"legacy", grant.Request{Rules: grant.Legacy}},
		{"user", grant.Request{Credential: user}},
		{"listed", grant.Request{Credential: listed}},
		{"token", grant.Request{Credential: token, ForceRecovery: new(true)}},
		{"hook", grant.Request{Credential: message.Credential{Kind: message.HookAnswer, Bearer: listing}}},
		{"bare", grant.Request{Credential: bare, ForceRecovery: new(false)}},
		// These requests accompany a subscription.
		{"a-user", grant.Request{Rules: grant.AnyProtocol, Credential: user}},
		{"a-list", grant.Request{Rules: grant.AnyProtocol, Credential: listed}},
		{"a-tok", grant.Request{Rules: grant.AnyProtocol, Credential: message.Credential{Kind: message.KeyJWT, Bearer: ann}}},
		// These clients have identified themselves once.
		{"c-anon", grant.Request{Rules: grant.Connected, User: "ann", HasKeyUser: true, ForceRecovery: new(true)}},
		{"c-user", grant.Request{Rules: grant.Connected, User: "ann", IsApproved: true}},
		{"c-tok", grant.Request{Rules: grant.Connected, Credential: token, User: "ann", HasKeyUser: true, AsksToResume: true}},
		{"c-hook", grant.Request{Rules: grant.Connected, Credential: bare, IsSubscribed: true, AsksToResume: true}},
		{"c-list", grant.Request{Rules: grant.Connected, User: "ann", IsServerSide: true, IsSubscribed: true, AsksToResume: true}},
		{"signed", grant.Request{Rules: grant.Signed}},
		// The token or the subscribe hook of these subscribers has "allow": ["pub"].
		{"w-tok", grant.Request{Rules: grant.Connected, Credential: writerToken, User: "ann", IsSubscribed: true}},
		{"w-anon", grant.Request{Rules: grant.Connected, Credential: writerToken, IsSubscribed: true}},
		{"w-hook", grant.Request{Rules: grant.Connected, Credential: writerAnswer, User: "ann", IsSubscribed: true}},
	}
}

// A section has the rows for some keys under the same settings.
type section struct {
	title, keys string
	auth.Access
}

func sections() (all []section) {
	table := func(all ...namespace.Namespace) *namespace.Table { return namespace.New(namespace.Defaults{}, all...) }
	uniform := func(prefix string, class namespace.Class, markers namespace.Markers) namespace.Namespace {
		return namespace.Namespace{Prefix: prefix, Subscribe: class, Publish: class, Presence: class, Markers: markers}
	}
	for class := namespace.Nobody; class <= namespace.Backend; class++ {
		for markers, name := range []string{"default", "private", "users"} {
			a := auth.Access{Namespaces: table(uniform("", class, namespace.Markers(markers))), PersonalPrefix: "me#"}
			all = append(all, section{fmt.Sprintf("all rights for %v, markers: %s", class, name), "k $k k#bob,ann k#bob, me#ann me#bob me#", a})
		}
	}

	const everybody, users, token, backend = namespace.Everybody, namespace.Users, namespace.Token, namespace.Backend
	open, personal := uniform("", everybody, 0), namespace.Namespace{Prefix: "own:", IsPersonal: new(true)}
	separated := namespace.New(namespace.Defaults{Separator: ":"}, open, personal, namespace.Namespace{Prefix: "n:", Subscribe: users, KeyPattern: regexp.MustCompile(`\d`)})
	return append(all, []section{
		{"auth = token", "k me#ann sealed", auth.Access{PersonalPrefix: "me#", Sealed: "sealed"}},
		{"auth = none", "k $k k#bob", auth.Access{OpenByDefault: true}},
		{"auth = none, with users", "k#ann k#bob", auth.Access{OpenByDefault: true, HasUsers: true}},
		{"auth = none, markers ignored", "$k k#bob", auth.Access{OpenByDefault: true, HasUsers: true, IgnoreMarkers: true}},
		{"legacy_history = open", "k me#ann", auth.Access{OpenHistory: true, PersonalPrefix: "me#"}},
		{"tokens are required", "k", auth.Access{RequiresTokens: true, Namespaces: table(open)}},
		{"a prefix with $", "$k", auth.Access{Namespaces: table(uniform("$", users, 0))}},
		{"a separator", "unknown:k n:1 n:k $n:1 own:k own:#ann $own:#ann", auth.Access{Namespaces: separated}},
		{"a separator, markers ignored", "$k k#bob $own:#ann", auth.Access{Namespaces: separated, IgnoreMarkers: true}},
		{"apps", "app:k app:shown app:shown-private", auth.Access{Apps: apps{}, Namespaces: table(open, uniform("app:shown", everybody, 0))}},
		{"mixed rights", "subscribers subscribed-users hook-admits hook-reads rule closing-rule me#ann ann", auth.Access{PersonalPrefix: "me#", Namespaces: table(
			namespace.Namespace{Prefix: "subscribers", Subscribe: everybody, History: namespace.Subscribers},
			namespace.Namespace{Prefix: "subscribed-users", Subscribe: everybody, History: namespace.SubscribedUsers},
			namespace.Namespace{Prefix: "hook-admits", Subscribe: backend, History: token},
			namespace.Namespace{Prefix: "hook-reads", Subscribe: token, History: backend},
			namespace.Namespace{Prefix: "rule", Subscribe: users, IsRule: true},
			namespace.Namespace{Prefix: "closing-rule", Subscribe: namespace.Nobody, IsRule: true},
			namespace.Namespace{Prefix: "me#", Subscribe: token, History: namespace.Subscribers},
		)}},
		{"writers", "k $k k#bob hook:k hook:k#bob own:#ann own:#bob me#bob marked:k marked:own:#bob closed:child:k rule app:k sealed", auth.Access{
			PersonalPrefix: "me#", Sealed: "sealed", Apps: apps{}, Namespaces: table(
				personal,
				namespace.Namespace{Prefix: "hook:", Subscribe: backend},
				namespace.Namespace{Prefix: "marked:", Markers: namespace.MarkersUsers},
				namespace.Namespace{Prefix: "marked:own:", IsPersonal: new(true)},
				namespace.Namespace{Prefix: "closed:", Publish: namespace.Nobody},
				namespace.Namespace{Prefix: "closed:child:", Subscribe: users},
				namespace.Namespace{Prefix: "rule", Publish: namespace.Nobody, IsRule: true},
			),
		}},
		{"no personal keys", "ann", auth.Access{}},
		{"history without resume", "unset nobody users token subscribers backend always rule plain-rule", auth.Access{Namespaces: table(
			namespace.Namespace{Subscribe: everybody},
			namespace.Namespace{Prefix: "nobody", History: namespace.Nobody},
			namespace.Namespace{Prefix: "users", History: users},
			namespace.Namespace{Prefix: "token", History: token},
			namespace.Namespace{Prefix: "subscribers", History: namespace.Subscribers},
			namespace.Namespace{Prefix: "backend", History: backend},
			namespace.Namespace{Prefix: "always", History: namespace.Nobody, Resume: namespace.ResumeAlways},
			namespace.Namespace{Prefix: "rule", Subscribe: everybody, History: namespace.Nobody, IsRule: true},
			namespace.Namespace{Prefix: "plain-rule", Subscribe: namespace.Nobody, History: namespace.Nobody, IsRule: true},
		)}},
		{"resume", "always requested requested-token history", auth.Access{Namespaces: table(
			namespace.Namespace{Subscribe: everybody, History: users},
			namespace.Namespace{Prefix: "always", Resume: namespace.ResumeAlways},
			namespace.Namespace{Prefix: "requested", Resume: namespace.ResumeRequested},
			namespace.Namespace{Prefix: "requested-token", Subscribe: token},
			namespace.Namespace{Prefix: "history", Resume: namespace.ResumeHistory},
		)}},
	}...)
}

func cell(a *authority.Authority, r grant.Request) (text []byte) {
	for _, r.Need = range []grant.Rights{grant.Subscribe, grant.Publish, grant.History, grant.Presence, grant.Count} {
		text = append(text, "-t?y"[a.Verdict(r)])
	}

	r.Need = grant.Subscribe | grant.Resume
	if _, err := a.Grant(r); err != nil {
		return append(text, '-')
	}
	return append(text, 'y')
}

func TestTableOfAccess(t *testing.T) {
	t.Parallel()
	n, got := newNode(t, namespace.Nobody), []byte(legend)
	for _, s := range sections() {
		n.access = &s.Access
		got = fmt.Appendf(got, "\n%s\n%18s", s.title, "")
		for _, c := range columns("") {
			got = fmt.Appendf(got, " %-6s", c.name)
		}
		for key := range strings.FieldsSeq(s.keys) {
			got = fmt.Appendf(got, "\n%-18s", key)
			for _, c := range columns(key) {
				c.Key = key
				got = fmt.Appendf(got, " %s", cell(&n.Authority, c.Request))
			}
		}
		got = append(got, '\n')
	}

	const file = "testdata/table.txt"
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if diff := cmp.Diff(string(want), string(got)); err != nil || diff != "" {
		t.Errorf("the rules differ from %s (error: %v):\n%s", file, err, diff)
	}
}
