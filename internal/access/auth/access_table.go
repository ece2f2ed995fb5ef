package auth

import (
	"fmt"
	"slices"
	"strings"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// Rights names the classes of clients that may use the keys of a prefix, in the order of the
// actions. A class that the prefix inherits is followed by its origin, as in `users (from "")`.
type Rights [numBasicActions]string

// RightsOf returns the rights for the keys that begin with prefix. It ignores markers and personal
// keys.
func (a *Access) RightsOf(prefix string, withRules bool) (rights Rights) {
	policy := a.Namespaces.For(prefix)
	for action := range numBasicActions {
		permission, _ := a.permissionFor(Query{Action: action, Key: prefix, WithRules: withRules})
		rights[action] = permission.Class.String()

		isConfigured := configuredPermission(policy, action, withRules).Class != namespace.Unset
		isInherited := isConfigured && permission.Prefix != prefix
		if isInherited && permission.Class != namespace.Nobody {
			rights[action] += fmt.Sprintf(" (from %q)", permission.Prefix)
		}
	}

	if policy.HidesHistory {
		rights[History] = "off"
	}
	if !policy.KeepsPresence {
		rights[Presence] = "off"
	}
	return rights
}

// Opening says that a change of settings lets more clients read the keys of a prefix.
type Opening struct {
	Prefix  string
	Readers string // the widest group of clients that has gained access, such as "every user"
}

// Openings returns the prefixes whose stored messages more clients may read with a than before, in
// byte order. It compares the verdicts for sample clients, so it follows every rule of Decide. A
// prefix may occur twice, first for readers whom the subscribe hook must admit.
func (a *Access) Openings(before *Access) (found []Opening) {
	prefixes := slices.Concat(before.prefixes(), a.prefixes())
	slices.Sort(prefixes)
	for _, prefix := range slices.Compact(prefixes) {
		// The widest group comes first. A narrower group is reported too only if it gains more: it is
		// Allowed, whereas the wider one has only gained AskBackend.
		reported := Denied
		for _, r := range sampleReaders {
			gain := r.gain(prefix, before, a)
			if gain <= reported {
				continue
			}
			reported = gain
			if gain == AskBackend {
				r.description += ", if the subscribe hook agrees"
			}
			found = append(found, Opening{prefix, r.description})
		}
	}
	return found
}

// ClosedPrefixes returns the prefixes whose stored messages an anonymous client may not read, in
// byte order. It considers only the keys that begin with the given prefix.
func (a *Access) ClosedPrefixes(within string) []string {
	prefixes := append(a.prefixes(), within)
	slices.Sort(prefixes)
	return slices.DeleteFunc(slices.Compact(prefixes), func(p string) bool { return !strings.HasPrefix(p, within) || a.isOpen(p) })
}

// isOpen reports whether an anonymous client may read the stored messages of the keys of a prefix.
func (a *Access) isOpen(prefix string) bool {
	return a.decideRead(Query{Key: prefix + sampleName}) == Allowed
}

// prefixes returns the prefixes at which the decisions of a may change.
func (a *Access) prefixes() []string {
	all := []string{a.PersonalPrefix}
	for prefix := range a.Namespaces.All() {
		all = append(all, prefix)
	}
	return all
}

// sampleReader stands for a group of clients that want to read the keys of a prefix.
type sampleReader struct {
	description string
	client      Query  // has no Action and no Key
	keyStart    string // the start of the key, before the prefix
	keyEnd      string // the end of the key, after the prefix
	// hasUnknownNamespace appends the separator of the old settings to the key. With those settings,
	// the key then names a namespace that does not exist.
	hasUnknownNamespace bool
}

// sampleName serves as a made-up user ID, and as the end of a made-up key. No configured prefix
// contains a zero byte, so a prefix followed by sampleName never matches a longer prefix.
const sampleName = "\x00"

// sampleReaders lists the widest groups first. It is never changed.
var sampleReaders = [...]sampleReader{
	{description: "every client", keyEnd: sampleName},
	{description: "every user", keyEnd: sampleName, client: Query{User: "other"}},
	{description: "clients with a token for the key", keyEnd: sampleName, client: Query{User: "other", Proof: message.TokenProof}},
	{description: "the user whose personal key it is", keyEnd: sampleName, client: Query{User: sampleName}},
	{description: "every user, in keys whose namespace does not exist", keyEnd: sampleName, hasUnknownNamespace: true, client: Query{User: "other"}},
	{description: "other users than those that a key names after #", keyEnd: sampleName + "#owner", client: Query{User: "other"}},
	{description: "the users that a key names after #", keyEnd: sampleName + "#owner", client: Query{User: "owner"}},
	{description: "clients without a token, in keys that begin with $", keyStart: privateMarker, keyEnd: sampleName, client: Query{User: "other"}},
}

// gain returns the best verdict that s gains for the keys of prefix, on any protocol, by the change
// from old to next. It returns Denied if s gains nothing.
func (s sampleReader) gain(prefix string, old, next *Access) Verdict {
	q := s.client
	q.IsConnected = q.User != ""
	q.Key = s.keyStart + prefix + s.keyEnd
	if s.hasUnknownNamespace {
		q.Key += old.Namespaces.Separator()
	}

	// A marker before the prefix may move the key into another namespace, so that the key says
	// nothing about this prefix. Only the empty prefix covers every key.
	hasLeftPrefix := s.keyStart != "" && next.Namespaces.For(q.Key) != next.Namespaces.For(prefix)
	if hasLeftPrefix && prefix != "" {
		return Denied
	}

	best := Denied
	for _, withRules := range [...]bool{false, true} {
		q.WithRules = withRules
		if verdict := next.decideRead(q); verdict > old.decideRead(q) {
			best = max(best, verdict)
		}
	}
	return best
}

// decideRead returns Denied, AskBackend or Allowed for a client that wants the stored messages of a
// key in any way. It ignores the Action of q.
func (a *Access) decideRead(q Query) Verdict {
	// The node itself subscribes a client with q.WithRules to its personal key, whatever the namespace
	// says. The client has then not asked to resume.
	const isRequested = false
	if a.isSubscribedByServer(q) && q.WithRules && a.MayResume(q, isRequested, nil) {
		return Allowed
	}

	q.Action = History
	verdict := max(a.Decide(q), a.decideReadAsSubscriber(q))
	if verdict < AskBackend {
		return Denied
	}
	return verdict
}

// decideReadAsSubscriber returns the verdict on a subscription of the client of q, if a subscriber
// can get stored messages by resuming or by reading the history. Otherwise it returns Denied.
func (a *Access) decideReadAsSubscriber(q Query) Verdict {
	subscribe := q
	subscribe.Action = Subscribe
	history := q
	history.Action, history.IsSubscribed = History, true

	const isRequested = true
	if a.MayResume(subscribe, isRequested, nil) || a.Decide(history) == Allowed {
		return a.Decide(subscribe)
	}
	return Denied
}
