package auth_test

import (
	"regexp"
	"slices"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestSubscribeMarkersOpenNoPersonalKey(t *testing.T) {
	t.Parallel()
	const all = namespace.Everybody
	for _, markers := range []namespace.Markers{namespace.MarkersPrivate, namespace.MarkersUsers} {
		a := newAccess(true, namespace.Namespace{Prefix: "p:", Subscribe: all, Publish: all, History: all, Presence: all, Markers: markers})
		a.PersonalPrefix = "p:#"
		for _, action := range []auth.Action{auth.Subscribe, auth.History, auth.Presence, auth.Count} {
			for _, key := range []string{"p:#ann", "p:#ann,bob", "p:#"} {
				expectVerdict(t, a, auth.Query{Action: action, Key: key}, auth.NeedsToken)
				expectVerdict(t, a, auth.Query{Action: action, Key: key, User: "bob", Proof: message.IdentityProof}, auth.NeedsToken)
				expectVerdict(t, a, auth.Query{Action: action, Key: key, User: "bob", Proof: message.TokenProof}, auth.Allowed)
			}
			expectVerdict(t, a, auth.Query{Action: action, Key: "p:#ann", User: "ann"}, auth.Allowed)
		}
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: "p:#ann", User: "bob"}, auth.Allowed)
	}
}

func TestOnlyItsUserPublishesToAPersonalKeyOfUsers(t *testing.T) {
	t.Parallel()
	a := newAccess(false,
		namespace.Namespace{Prefix: "position:", IsPersonal: new(true), Publish: namespace.Users},
		namespace.Namespace{Prefix: "notes:", IsPersonal: new(true), Publish: namespace.Token},
		namespace.Namespace{Prefix: "team:", Subscribe: namespace.Users, Publish: namespace.Users},
		namespace.Namespace{Prefix: "me:", Publish: namespace.Users},
	)
	a.PersonalPrefix = "me:#"
	for _, key := range []string{"position:17#ann", "me:#ann"} {
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: key, User: "ann", Proof: message.IdentityProof}, auth.Allowed)
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: key, User: "bob", Proof: message.TokenProof}, auth.Denied)
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: key, Proof: message.TokenProof}, auth.Denied)
		expectVerdict(t, a, auth.Query{Action: auth.Subscribe, Key: key, User: "bob", Proof: message.TokenProof}, auth.Allowed)
	}
	for _, key := range []string{"notes:17#ann", "team:7#ann"} {
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: key, User: "bob", Proof: message.TokenProof}, auth.Allowed)
	}
}

// mixedOwners returns rules with the setting personal and with each other way to name an owner.
func mixedOwners(more ...namespace.Namespace) *auth.Access {
	a := newAccess(false, append([]namespace.Namespace{
		{Prefix: "own:", IsPersonal: new(true)},
		{Prefix: "own:open:", Subscribe: namespace.Everybody, Publish: namespace.Users, Presence: namespace.Users},
		{Prefix: "own:team:", IsPersonal: new(false)},
		{Prefix: "inbox:", IsInbox: new(true), RequiresOwner: new(true)},
		{Prefix: "inbox:likes#"},
		{Prefix: "inbox:a#b#"},
		{Prefix: "shop#1:", IsInbox: new(true)},
		{Prefix: "shop#1:likes#"},
		{Prefix: "news:", IsInbox: new(true)},
		{Prefix: "chat", Subscribe: namespace.Users, RequiresOwner: new(true)},
		{Prefix: "chat:typing"},
	}, more...)...)
	a.PersonalPrefix = "inbox:#"
	return a
}

func TestOwnerOf(t *testing.T) {
	a := mixedOwners()
	for key, want := range map[string]struct {
		user       string
		isPersonal bool
	}{
		"own:acme:tasks#ada":  {"ada", true},
		"own:7#ada#42":        {"ada#42", true},
		"own:7#ada,42":        {"ada,42", true},
		"own:7":               {},
		"own:team:7#ada":      {},
		"inbox:#ada#42":       {"ada#42", true},
		"inbox:likes#ada,42":  {"ada,42", true},
		"inbox:a#b#ada":       {"ada", true},
		"inbox:orders#ada":    {"ada", false},
		"inbox:orders#17#ada": {"ada", false},
		"shop#1:orders#ada":   {"ada", false},
		"inbox:orders#ada,42": {},
		"news:issue#42":       {},
		"chat#ada":            {"ada", false},
		"chat#ada,ben":        {},
	} {
		if user, isPersonal := a.OwnerOf(key); user != want.user || isPersonal != want.isPersonal {
			t.Errorf("OwnerOf(%q) = %q, %v, want %v", key, user, isPersonal, want)
		}
		if got := testing.AllocsPerRun(100, func() { a.OwnerOf(key) }); got > 0 {
			t.Errorf("OwnerOf(%q) allocates %v times", key, got)
		}
	}
}

func TestPersonalNamespaceAdmitsOnlyTheOwner(t *testing.T) {
	t.Parallel()
	a := mixedOwners()
	users := []string{"ada", "42", "ada#42", "ada,42", ""}
	for _, a.IgnoreMarkers = range []bool{false, true} {
		for _, owner := range users {
			for _, user := range users {
				for action := range auth.Count + 1 {
					r := auth.Query{Action: action, Key: "own:open:7#" + owner, User: user, Proof: message.IdentityProof}
					if got, want := a.Decide(r) == auth.Allowed, user == owner && owner != ""; got != want {
						t.Errorf("%+v is allowed: %v, want %v", r, got, want)
					}
				}
			}
		}
		expectVerdict(t, a, auth.Query{Key: "own:7#ada", User: "ada"}, auth.Allowed)
		expectVerdict(t, a, auth.Query{Key: "own:7#ada", Proof: message.TokenProof}, auth.Allowed)
		expectVerdict(t, a, auth.Query{Key: "own:7", User: "ada", Proof: message.TokenProof}, auth.Denied)
	}
}

func TestPrivateMarkerAppliesInAPersonalNamespace(t *testing.T) {
	t.Parallel()
	own := namespace.Namespace{Prefix: "own:", IsPersonal: new(true)}
	a := &auth.Access{Namespaces: namespace.New(namespace.Defaults{Separator: ":"}, own)}
	expectVerdict(t, a, auth.Query{Key: "$own:7#ada", User: "ada"}, auth.NeedsToken)
	expectVerdict(t, a, auth.Query{Key: "$own:7#ada", User: "ada", Proof: message.TokenProof}, auth.Allowed)
}

func TestKeptPrefixes(t *testing.T) {
	t.Parallel()
	if got := mixedOwners().KeptPrefixes(); got != nil {
		t.Errorf("KeptPrefixes() = %q, want none", got)
	}
	if got := mixedOwners(namespace.Namespace{Prefix: "chat", IsPersonal: new(false)}).KeptPrefixes(); !slices.Equal(got, []string{"chat"}) {
		t.Errorf("with personal = false, KeptPrefixes() = %q, want only chat", got)
	}
}

func TestKeyBelongsToTheOnlyUserThatItsMarkerAdmits(t *testing.T) {
	t.Parallel()
	const users, token = namespace.Users, namespace.Token
	for name, tt := range map[string]struct {
		namespace.Namespace
		isOpen, ignoresMarkers, isOwned bool
	}{
		"users":               {Namespace: namespace.Namespace{Subscribe: users}, isOwned: true},
		"everybody":           {Namespace: namespace.Namespace{Subscribe: namespace.Everybody}, isOwned: true},
		"backend":             {Namespace: namespace.Namespace{Subscribe: namespace.Backend}, isOwned: true},
		"a rule":              {Namespace: namespace.Namespace{Subscribe: users, IsRule: true}, isOwned: true},
		"a pattern":           {Namespace: namespace.Namespace{Subscribe: users, KeyPattern: regexp.MustCompile(`^k:#\w+$`)}, isOwned: true},
		"markers $#":          {Namespace: namespace.Namespace{Subscribe: token, Markers: namespace.MarkersUsers}, isOwned: true},
		"markers $":           {Namespace: namespace.Namespace{Subscribe: users, Markers: namespace.MarkersPrivate}},
		"token":               {Namespace: namespace.Namespace{Subscribe: token}},
		"nobody":              {Namespace: namespace.Namespace{Subscribe: namespace.Nobody}},
		"personal = false":    {Namespace: namespace.Namespace{Subscribe: users, IsPersonal: new(false)}},
		"ignored markers":     {Namespace: namespace.Namespace{Subscribe: users}, ignoresMarkers: true},
		"a rule, open node":   {Namespace: namespace.Namespace{Subscribe: users, IsRule: true}, isOpen: true},
		"no class":            {},
		"no class, open node": {isOpen: true},
	} {
		tt.Prefix = "k:#"
		a := newAccess(tt.isOpen, tt.Namespace)
		a.IgnoreMarkers = tt.ignoresMarkers
		if user, isPersonal := a.OwnerOf("k:#17"); (user == "17") != tt.isOwned || isPersonal {
			t.Errorf("%s: OwnerOf = %q, %v; want an owner: %v, and no personal key", name, user, isPersonal, tt.isOwned)
		}
		if hasRules := a.OwnershipRules() != ""; hasRules != tt.isOwned {
			t.Errorf("%s: there are rules for the index: %v, want %v", name, hasRules, tt.isOwned)
		}
		for _, key := range []string{"k:#17,18", "k:#"} {
			if user, _ := a.OwnerOf(key); user != "" {
				t.Errorf("%s: %s belongs to %q", name, key, user)
			}
		}
	}
}

func TestOwnershipRulesChangeWithTheOwners(t *testing.T) {
	t.Parallel()
	if got := newAccess(false, namespace.Namespace{Prefix: "chat", RequiresOwner: new(true)}).OwnershipRules(); got != "" {
		t.Errorf("without owners, the rules are %q", got)
	}
	for change, want := range map[namespace.Namespace]bool{
		{Prefix: "chat", IsPersonal: new(true)}:       true,
		{Prefix: "room:", Subscribe: namespace.Users}: true,
		{Prefix: "inbox:", IsPersonal: new(true)}:     true,
		{Prefix: "own:all:", IsPersonal: new(false)}:  true,
		{Prefix: "inbox:orders#"}:                     true,
		{Prefix: "own:", MaxStored: 5}:                false,
		{Prefix: "room:", Subscribe: namespace.Token}: false,
	} {
		if got := mixedOwners(change).OwnershipRules() != mixedOwners().OwnershipRules(); got != want {
			t.Errorf("the namespace %q changes the rules: %v, want %v", change.Prefix, got, want)
		}
	}
}
