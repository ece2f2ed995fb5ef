package auth_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"gopush/internal/access/auth"
	"gopush/internal/namespace"
)

// expect compares one result with the wanted value. A nil slice equals an empty one.
func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !cmp.Equal(got, want, cmpopts.EquateEmpty()) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got the error %v, want %v", what, got, want)
	}
}

// app owns the keys that contain "app", which are the private channels of one user.
type app struct{}

func (app) OwnsKey(key string) (isOwned, isPrivate bool) {
	return strings.Contains(key, "app"), strings.Contains(key, "app")
}

func (app) UserOfKey(key string) string {
	if strings.Contains(key, "app") {
		return "app-user"
	}
	return ""
}

func ownersAccess() *auth.Access {
	yes := new(true)
	return &auth.Access{PersonalPrefix: "me#", Apps: app{}, OpenByDefault: true, OpenHistory: true, Namespaces: namespace.New(namespace.Defaults{},
		namespace.Namespace{Prefix: "me-inbox:", IsInbox: yes},
		namespace.Namespace{Prefix: "inbox:", IsInbox: yes},
		namespace.Namespace{Prefix: "inbox:likes#", IsInbox: yes},
		namespace.Namespace{Prefix: "inbox:plain:", Markers: namespace.MarkersPrivate},
		namespace.Namespace{Prefix: "own:", IsPersonal: yes, RequiresOwner: yes},
		namespace.Namespace{Prefix: "own:shared:", IsPersonal: new(false), RequiresOwner: new(false)},
		namespace.Namespace{Prefix: "dm:", RequiresOwner: yes},
		namespace.Namespace{Prefix: "dm:users:", Markers: namespace.MarkersUsers},
		namespace.Namespace{Prefix: "plain:", Markers: namespace.MarkersPrivate, RequiresOwner: yes},
		namespace.Namespace{Prefix: "history:", History: namespace.Token},
		namespace.Namespace{Prefix: "publish:", Publish: namespace.Token},
	)}
}

func TestKeysAreClassifiedByTheirNamespaceAndMarkers(t *testing.T) {
	t.Parallel()
	a := ownersAccess()
	keys := strings.Fields(`k k#ann app#1 m me we me#ann inbox:k inbox:likes inbox:likes#ann inbox:new#ann inbox:new#a,b inbox:app#1
		inbox:plain:#ann me-inbox:#ann own:# own:#, dm:k dm:#, dm:users:#a plain:#ann history:k publish:k`)
	those := func(is func(string) bool) []string {
		return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !is(key) })
	}
	ownedBy := func(want string) []string {
		return those(func(key string) bool { user, _ := a.OwnerOf(key); return user == want })
	}

	expect(t, "owned by ann", ownedBy("ann"), []string{"me#ann", "inbox:likes#ann", "inbox:new#ann"})
	expect(t, "owned by the app's user", ownedBy("app-user"), []string{"app#1", "inbox:app#1"})
	expect(t, "without an owner", those(func(k string) bool { return a.CheckOwner(k) != nil }), []string{"own:#", "dm:k", "dm:#,", "plain:#ann"})
	expect(t, "personal inboxes", those(a.IsPersonalInbox), []string{"inbox:likes#ann"})
	expect(t, "undeclared categories", those(a.IsUndeclaredCategory), []string{"inbox:new#ann", "inbox:app#1", "me-inbox:#ann"})
	expect(t, "cut off", those(a.IsCutOff), []string{"me", "inbox:likes"})
	expect(t, "open history", those(a.HasOpenHistory), []string{"k", "k#ann", "m", "me", "we", "inbox:k", "inbox:likes", "inbox:new#ann", "inbox:new#a,b", "me-inbox:#ann", "publish:k"})
	for key, want := range map[string]bool{"k": false, "me#ann": true, "publish:k": true} {
		expect(t, "registered tokens count for "+key, a.AcceptsRegistered(key), want)
	}
	expect(t, "kept prefixes", a.KeptPrefixes(), []string{"dm:"})
	expect(t, "no warning", auth.KeptKeysWarning(nil), "")

	a = nil
	expect(t, "cut off without rules", a.IsCutOff("me"), false)
	expect(t, "a category without rules", a.IsUndeclaredCategory("k#ann"), false)
}

func TestUsersMarkerReservesAKeyOnlyWhereItHasAMeaning(t *testing.T) {
	t.Parallel()
	a := ownersAccess()
	ignoring := *a
	ignoring.IgnoreMarkers = true
	for key, want := range map[string]struct{ usually, withoutMarkers []string }{
		"k":           {},
		"k#a,b":       {[]string{"a", "b"}, nil},
		"me#a,b":      {[]string{"a,b"}, []string{"a,b"}},
		"plain:#a":    {},
		"dm:users:#a": {[]string{"a"}, []string{"a"}},
	} {
		expect(t, key, a.ReservedFor(key), want.usually)
		expect(t, key+", with markers ignored", ignoring.ReservedFor(key), want.withoutMarkers)
	}
}

func TestPersonalKeysAreValidAndBelongToTheirUser(t *testing.T) {
	t.Parallel()
	inbox := func(prefix string) namespace.Namespace {
		return namespace.Namespace{Prefix: prefix, IsInbox: new(true)}
	}
	a := newAccess(false, inbox("a#"), inbox("b#c#"), inbox("new:"))
	for prefix, want := range map[string][]string{"": {"a#ann", "b#c#ann"}, "a#": {"a#ann", "b#c#ann"}, "b#": {"b#ann", "a#ann"}} {
		a.PersonalPrefix = prefix
		expect(t, "with the prefix "+prefix, a.PersonalKeys("ann"), want)
	}
	expect(t, "invalid", a.PersonalKeys("\n"), nil)

	for prefix, want := range map[string]string{"": "", "new:#": "ann"} {
		a.PersonalPrefix = prefix
		owner, _ := a.OwnerOf("new:orders#ann")
		expect(t, "the owner of a key beside the prefix "+prefix, owner, want)
	}
}
