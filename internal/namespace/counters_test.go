package namespace_test

import (
	"testing"

	"gopush/internal/namespace"
)

func TestKeyCountsForItsLongestCountedPrefix(t *testing.T) {
	t.Parallel()
	all, rooms, big := new(namespace.Counters), new(namespace.Counters), new(namespace.Counters)
	for separator, ofRule := range map[string]*namespace.Counters{"": all, ":": nil} {
		var namespaces []namespace.Namespace
		for _, prefix := range []string{"", "rooms:", "rooms:big:", "rooms:rule:", "rule:"} {
			namespaces = append(namespaces, namespace.Namespace{Prefix: prefix})
		}
		table := namespace.New(namespace.Defaults{Separator: separator}, namespaces...)
		table.AttachCounters(map[string]*namespace.Counters{"": all, "rooms:": rooms, "rooms:big:": big})

		for key, want := range map[string]*namespace.Counters{"a": all, "rooms:1": rooms, "rooms:big:1": big, "rooms:rule:1": rooms, "rule:1": ofRule} {
			if table.For(key).Counters != want {
				t.Errorf("with the separator %q, %s has the wrong counters", separator, key)
			}
		}
	}
}
