package namespace_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestEachSettingComesFromTheLongestPrefixThatSetsIt(t *testing.T) {
	t.Parallel()
	table := namespace.New(namespace.Defaults{Expire: time.Hour, PublishRate: 10, PublishBytes: 100},
		namespace.Namespace{Prefix: "chat:typing:", Expire: new(time.Duration(0)), PublishRate: new(50), KeepsPresence: new(false)},
		namespace.Namespace{Prefix: "chat:", Subscribe: namespace.Users, MaxStored: 7, Expire: new(time.Minute), KeepsPresence: new(true)},
	)
	users := namespace.Permission{Class: namespace.Users, Prefix: "chat:"}
	typing := namespace.Origin{IsSet: true, Prefix: "chat:typing:"}
	for key, want := range map[string]namespace.Policy{
		"chat": {Expire: time.Hour, PublishLimits: namespace.PublishLimits{Rate: 10, Bytes: 100}},
		"chat:typing:1": {
			Access: namespace.Access{Subscribe: users, History: users}, WithRules: namespace.Access{Subscribe: users, History: users},
			MaxStored: 7, MaxStoredFrom: namespace.Origin{IsSet: true, Prefix: "chat:"}, ExpireFrom: typing,
			PublishLimits: namespace.PublishLimits{Rate: 50, Bytes: 100, From: typing},
		},
	} {
		if diff := cmp.Diff(want, *table.For(key)); diff != "" {
			t.Errorf("For(%q) (-want +got):\n%s", key, diff)
		}
	}
}

func TestForAgreesWithALinearSearch(t *testing.T) {
	t.Parallel()
	text := rapid.StringMatching(`[ab]{0,4}`)
	rapid.Check(t, func(t *rapid.T) {
		var all []namespace.Namespace
		for _, prefix := range rapid.SliceOf(text).Draw(t, "prefixes") {
			all = append(all, namespace.Namespace{Prefix: prefix, MaxStored: rapid.IntRange(0, 3).Draw(t, "max_stored")})
		}
		key := text.Draw(t, "key")
		var want namespace.Namespace
		for _, n := range all {
			if n.MaxStored != 0 && strings.HasPrefix(key, n.Prefix) && len(n.Prefix) >= len(want.Prefix) {
				want = n
			}
		}
		if got := namespace.New(namespace.Defaults{}, all...).For(key); got.MaxStored != want.MaxStored || got.MaxStoredFrom.Prefix != want.Prefix {
			t.Fatalf("For(%q) has %d from %q, want %d from %q", key, got.MaxStored, got.MaxStoredFrom.Prefix, want.MaxStored, want.Prefix)
		}
	})
}

func TestClassesForCentrifugeApplyOnlyWithALongerPrefix(t *testing.T) {
	t.Parallel()
	open := func(prefix string) namespace.Namespace {
		return namespace.Namespace{Prefix: prefix, IsRule: true, Subscribe: namespace.Everybody, History: namespace.Everybody}
	}
	table := namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "a", Subscribe: namespace.Token}, open(""), open("a"), open("ab"))
	for key, want := range map[string][2]namespace.Class{
		"x":  {namespace.Unset, namespace.Everybody},
		"a":  {namespace.Token, namespace.Token},
		"ab": {namespace.Token, namespace.Everybody},
	} {
		p := table.For(key)
		if got := [2]namespace.Class{p.History.Class, p.WithRules.History.Class}; got != want {
			t.Errorf("the history of %q is open to %q (other protocols, Centrifuge), want %q", key, got, want)
		}
	}
}

func TestUnstoredPushLosesItsIdempotencyKey(t *testing.T) {
	t.Parallel()
	table := namespace.New(namespace.Defaults{Expire: time.Hour}, namespace.Namespace{Prefix: "typing", Expire: new(time.Duration(0))})
	for key, want := range map[string]message.Push{"typing": {}, "other": {Expire: time.Hour, IdemKey: []byte("1")}} {
		got := message.Push{Key: key, IdemKey: []byte("1")}
		want.Key = key
		table.SetLifetime(&got, namespace.DefaultLifetime)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("push to %q (-want +got):\n%s", key, diff)
		}
	}
}

func TestForDoesNotAllocate(t *testing.T) {
	for _, table := range []*namespace.Table{nil, namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "a"})} {
		if n := testing.AllocsPerRun(100, func() { table.For("ab") }); n != 0 {
			t.Errorf("For allocates %v times, want 0", n)
		}
	}
}
