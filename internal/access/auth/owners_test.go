package auth_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/namespace"
)

// expect compares the text of a result with the wanted one.
func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: got %q, want %q", what, fmt.Sprint(got), want)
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
	keys := strings.Fields(`k k#ann app#1 me me#ann inbox:k inbox:likes inbox:likes#ann inbox:new#ann inbox:new#a,b inbox:app#1
		inbox:plain:#ann me-inbox:#ann own:# own:#, dm:k dm:#, dm:users:#a plain:#ann history:k publish:k`)
	those := func(is func(string) bool) []string {
		return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !is(key) })
	}
	ownedBy := func(want string) []string {
		return those(func(key string) bool { user, _ := a.OwnerOf(key); return user == want })
	}

	expect(t, "owned by ann", ownedBy("ann"), "[me#ann inbox:likes#ann inbox:new#ann]")
	expect(t, "owned by the app's user", ownedBy("app-user"), "[app#1 inbox:app#1]")
	expect(t, "without an owner", those(func(k string) bool { return a.CheckOwner(k) != nil }), "[own:# dm:k dm:#, plain:#ann]")
	expect(t, "personal inboxes", those(a.IsPersonalInbox), "[inbox:likes#ann]")
	expect(t, "undeclared categories", those(a.IsUndeclaredCategory), "[inbox:new#ann inbox:app#1 me-inbox:#ann]")
	expect(t, "cut off", those(a.IsCutOff), "[me inbox:likes]")
	expect(t, "similar to cut off", a.IsCutOff("m") || a.IsCutOff("we"), "false")
	expect(t, "open history", those(a.HasOpenHistory), "[k k#ann me inbox:k inbox:likes inbox:new#ann inbox:new#a,b me-inbox:#ann publish:k]")
	expect(t, "registered tokens", []bool{a.AcceptsRegistered("k"), a.AcceptsRegistered("me#ann"), a.AcceptsRegistered("publish:k")}, "[false true true]")
	expect(t, "only markers are set", newAccess(true, namespace.Namespace{Markers: namespace.MarkersUsers}).IsDefault("k"), "false")
	expect(t, "kept prefixes", a.KeptPrefixes(), "[dm:]")
	expect(t, "no warning", auth.KeptKeysWarning(nil), "")

	a = nil
	expect(t, "without rules", a.IsCutOff("me") || a.IsUndeclaredCategory("k#ann"), "false")
}

func TestUsersMarkerReservesAKeyOnlyWhereItHasAMeaning(t *testing.T) {
	t.Parallel()
	a := ownersAccess()
	for key, want := range map[string]string{
		"k": "[] []", "k#a,b": "[a b] []", "me#a,b": "[a,b] [a,b]", "plain:#a": "[] []", "dm:users:#a": "[a] [a]",
	} {
		ignoring := *a
		ignoring.IgnoreMarkers = true
		expect(t, key, fmt.Sprint(a.ReservedFor(key), ignoring.ReservedFor(key)), want)
	}
}

func TestPersonalKeysAreValidAndBelongToTheirUser(t *testing.T) {
	t.Parallel()
	inbox := func(prefix string) namespace.Namespace {
		return namespace.Namespace{Prefix: prefix, IsInbox: new(true)}
	}
	a := newAccess(false, inbox("a#"), inbox("b#c#"), inbox("new:"))
	for prefix, want := range map[string]string{"": "[a#ann b#c#ann]", "a#": "[a#ann b#c#ann]", "b#": "[b#ann a#ann]"} {
		a.PersonalPrefix = prefix
		expect(t, "with the prefix "+prefix, a.PersonalKeys("ann"), want)
	}
	expect(t, "invalid", a.PersonalKeys("\n"), "[]")

	for prefix, want := range map[string]string{"": "", "new:#": "ann"} {
		a.PersonalPrefix = prefix
		owner, _ := a.OwnerOf("new:orders#ann")
		expect(t, "the owner of a key beside the prefix "+prefix, owner, want)
	}
}
