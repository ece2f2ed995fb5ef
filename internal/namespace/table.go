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

	// InboxExpire replaces Expire in inboxes, and in the keys that begin with PersonalPrefix. Both
	// fields may be zero.
	InboxExpire    time.Duration
	PersonalPrefix string

	// Separator ends the name of the namespace in a key. If it is not empty, the empty prefix
	// applies only to the keys that name no namespace, and other prefixes inherit nothing from it.
	Separator string
}

// Table holds the policies of all keys. It never changes, so it is safe for concurrent use. A nil
// Table has the zero Policy for every key.
type Table struct {
	entries []entry // sorted by prefix; the first one has the empty prefix

	personalPrefixes []string

	defaults  Defaults
	separator string
	unknown   Policy // for the keys that name a namespace which does not exist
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
	base := entry{policy: Policy{
		Expire: defaults.Expire, PublishLimits: PublishLimits{Rate: defaults.PublishRate, Bytes: defaults.PublishBytes},
		Streams: defaults.Streams,
	}}
	t := &Table{entries: []entry{base}, defaults: defaults, separator: defaults.Separator, unknown: unknownPolicy(base)}
	byPrefix := func(a, b Namespace) int { return strings.Compare(a.Prefix, b.Prefix) }
	for _, n := range slices.SortedStableFunc(slices.Values(namespaces), byPrefix) {
		// In sorted order, "a:" comes before "a:b:". So the entry that n inherits from is already
		// complete.
		at := t.find(n.Prefix)
		if child := t.entries[at]; child.prefix != n.Prefix {
			if at == 0 && t.separator != "" {
				child = base
			}
			child.prefix, child.parent = n.Prefix, at
			at, t.entries = len(t.entries), append(t.entries, child)
		}
		t.entries[at].apply(&n)
	}
	for prefix, policy := range t.All() {
		if policy.IsInbox {
			policy.Expire = t.inboxExpire(policy)
		}
		if prefix != "" && prefix == policy.PersonalPrefix {
			t.personalPrefixes = append(t.personalPrefixes, prefix)
		}
	}
	return t
}

// PersonalPrefixes returns the values of Policy.PersonalPrefix. The caller must not change the
// slice.
func (t *Table) PersonalPrefixes() []string {
	if t == nil {
		return nil
	}
	return t.personalPrefixes
}

// HasInboxes reports whether any key is an inbox.
func (t *Table) HasInboxes() bool {
	return t != nil && slices.ContainsFunc(t.entries, func(e entry) bool { return e.policy.IsInbox })
}

// unknownPolicy returns the policy of base without any rights for clients.
func unknownPolicy(base entry) Policy {
	base.apply(&Namespace{Subscribe: Nobody, Publish: Nobody, History: Nobody, Presence: Nobody})
	base.policy.IsUnknown = true
	return base.policy
}

func (e *entry) apply(n *Namespace) {
	if n.IsRule {
		e.rules.apply(n)
	} else {
		e.access.apply(n)
	}
	e.policy.apply(n)
	e.policy.Access = e.access.withDefaultHistory()
	// With these markers, the class of subscribe includes clients that may not subscribe to a
	// reserved key.
	if e.policy.Markers != MarkersDefault && e.access.History.Class == Unset && e.access.Subscribe.Class != Nobody {
		e.policy.Access.History.Class = Subscribers
	}
	e.policy.WithRules = e.rules.withDefaultHistory().merge(e.policy.Access)
}

// zeroPolicy is the policy of every key in a nil Table. It is never changed.
var zeroPolicy = Policy{}

// For returns the policy of key. It never returns nil, and does not allocate.
//
// If the table has a separator, a key such as "$chat:1" gets the policy of "chat:1", unless it has
// a prefix of its own. A key that names a namespace, but has no prefix except for the empty one, is
// unknown.
func (t *Table) For(key string) *Policy {
	if t == nil {
		return &zeroPolicy
	}
	at := t.find(key)
	if at == 0 && t.separator != "" {
		key = strings.TrimPrefix(key, PrivateMarker)
		at = t.find(key)
		if at == 0 && t.NamesNamespace(key) {
			return &t.unknown
		}
	}
	return &t.entries[at].policy
}

// Separator returns the Defaults.Separator of t.
func (t *Table) Separator() string {
	if t == nil {
		return ""
	}
	return t.separator
}

// IsUnknown returns the field IsUnknown of the policy of key. It costs nothing without a separator.
func (t *Table) IsUnknown(key string) bool {
	return t.Separator() != "" && t.For(key).IsUnknown
}

// NamesNamespace reports whether text has a separator with something before it.
func (t *Table) NamesNamespace(text string) bool {
	return strings.Index(text, t.Separator()) > 0
}

// NameOf returns the part of key after the first separator, or key if it has no separator.
func (t *Table) NameOf(key string) string {
	if _, name, found := strings.Cut(key, t.Separator()); found {
		return name
	}
	return key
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
