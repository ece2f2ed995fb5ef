package namespace_test

import (
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestInboxesHaveTheirOwnDefaultLifetime(t *testing.T) {
	t.Parallel()
	const usual, long, set = time.Minute, time.Hour, time.Second
	table := namespace.New(namespace.Defaults{Expire: usual, InboxExpire: long, PersonalPrefix: "me#"},
		namespace.Namespace{Prefix: "inbox:", IsInbox: new(true)},
		namespace.Namespace{Prefix: "inbox:plain:", IsInbox: new(false)},
		namespace.Namespace{Prefix: "inbox:codes:", Expire: new(set)},
		namespace.Namespace{Prefix: "me#bot", Expire: new(set)},
	)
	for key, want := range map[string]time.Duration{
		"k": usual, "me": usual, "inbox:plain:1": usual, "inbox:1": long, "me#42": long, "inbox:codes:1": set, "me#bot": set,
	} {
		forever := namespace.Forever
		if want == set {
			forever = set
		}
		for chosen, want := range map[time.Duration]time.Duration{namespace.DefaultLifetime: want, namespace.Forever: forever, 5: 5} {
			push := message.Push{Key: key}
			if table.SetLifetime(&push, chosen); push.Expire != want {
				t.Errorf("a push to %s with the lifetime %v gets %v, want %v", key, chosen, push.Expire, want)
			}
		}
	}
}
