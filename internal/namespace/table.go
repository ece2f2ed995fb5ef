package namespace

import (
	"iter"
	"slices"
	"strings"
	"time"
)

// Defaults holds the settings of keys for which no namespace sets them.
type Defaults struct {
	Expire                    time.Duration
	PublishRate, PublishBytes int
	Streams                   Streams
}

// Table holds the policies of all keys. It never changes, so it is safe for concurrent use. A nil
// Table has the zero Policy for every key.
type Table struct {
	entries []entry // sorted by prefix; the first one has the empty prefix
}

type entry struct {
	prefix string
	parent int // index of the entry that this one inherits from, which has a shorter prefix
	policy Policy

	// These fields hold the access rules that this prefix and the shorter ones set, before defaults
	// are applied.
	access, rules Access
}

// New returns the table for the given namespaces. Several of them may have the same prefix. If they
// set the same setting, the later one wins. The exception is an access rule (a Class) of a
// namespace with IsRule: it loses to a rule for all protocols, whatever the order.
func New(defaults Defaults, namespaces ...Namespace) *Table {
	t := &Table{entries: []entry{{policy: Policy{
		Expire: defaults.Expire, PublishLimits: PublishLimits{Rate: defaults.PublishRate, Bytes: defaults.PublishBytes},
		Streams: defaults.Streams,
	}}}}
	byPrefix := func(a, b Namespace) int { return strings.Compare(a.Prefix, b.Prefix) }
	for _, n := range slices.SortedStableFunc(slices.Values(namespaces), byPrefix) {
		// In sorted order, "a:" comes before "a:b:". So the entry that n inherits from is already
		// complete.
		at := t.find(n.Prefix)
		if child := t.entries[at]; child.prefix != n.Prefix {
			child.prefix, child.parent = n.Prefix, at
			at, t.entries = len(t.entries), append(t.entries, child)
		}
		t.entries[at].apply(&n)
	}
	return t
}

func (e *entry) apply(n *Namespace) {
	if n.IsRule {
		e.rules.apply(n)
	} else {
		e.access.apply(n)
	}
	e.policy.apply(n)
	e.policy.Access = e.access.withDefaultHistory()
	e.policy.WithRules = e.rules.withDefaultHistory().merge(e.policy.Access)
}

// zeroPolicy is the policy of every key in a nil Table. It is never changed.
var zeroPolicy = Policy{}

// For returns the policy of key. It never returns nil, and does not allocate.
func (t *Table) For(key string) *Policy {
	if t == nil {
		return &zeroPolicy
	}
	return &t.entries[t.find(key)].policy
}

// find returns the index of the entry with the longest prefix of key.
func (t *Table) find(key string) int {
	// Find the last entry that does not sort after key. Every entry that is a prefix of key is also
	// a prefix of that entry, so the result is that entry or one of its ancestors.
	at, end := 0, len(t.entries)
	for end-at > 1 {
		if middle := (at + end) / 2; t.entries[middle].prefix <= key {
			at = middle
		} else {
			end = middle
		}
	}
	for !strings.HasPrefix(key, t.entries[at].prefix) {
		at = t.entries[at].parent
	}
	return at
}

// All returns each prefix with its policy, in byte order. The first prefix is the empty one.
func (t *Table) All() iter.Seq2[string, *Policy] {
	return func(yield func(string, *Policy) bool) {
		if t == nil {
			yield("", &zeroPolicy)
			return
		}
		for i := range t.entries {
			if !yield(t.entries[i].prefix, &t.entries[i].policy) {
				return
			}
		}
	}
}
