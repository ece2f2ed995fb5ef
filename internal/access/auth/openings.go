package auth

import (
	"slices"
	"strings"
)

// This file finds out whether a change of settings reveals stored messages. It does not compare the
// settings. Instead it makes up some clients and keys for each prefix, and compares what Decide
// says about them before and after the change. So it follows every rule of Decide.

// Opening says that a change of settings lets more clients read the keys of a prefix.
type Opening struct {
	Prefix  string
	Readers string // the widest group of clients that has gained access, such as "every user"
}

// Openings returns the prefixes whose stored messages more clients may read with a than before, in
// byte order. A prefix may occur twice, first for readers whom the subscribe hook must admit.
func (a *Access) Openings(before *Access) (found []Opening) {
	prefixes := slices.Concat(before.prefixes(), a.prefixes())
	slices.Sort(prefixes)
	for _, prefix := range slices.Compact(prefixes) {
		found = append(found, openingsOf(prefix, before, a)...)
	}
	return found
}

// openingsOf returns the widest group of clients that has gained access to the keys of prefix. If
// that group still needs the subscribe hook, it also returns the widest group that does not.
func openingsOf(prefix string, before, after *Access) (found []Opening) {
	// The widest groups come first: every client, every user, clients with a token, and so on.
	for _, reader := range sampleReaders {
		gain := reader.gain(prefix, before, after)
		if gain == readable {
			return append(found, Opening{prefix, reader.description})
		}
		if gain == readableIfHookAgrees && len(found) == 0 {
			found = append(found, Opening{prefix, reader.description + ", if the subscribe hook agrees"})
		}
	}
	return found
}

// ClosedPrefixes returns the prefixes whose stored messages an anonymous client may not read, in
// byte order. It considers only the keys that begin with the given prefix.
func (a *Access) ClosedPrefixes(within string) (closed []string) {
	prefixes := append(a.prefixes(), within)
	slices.Sort(prefixes)
	for _, prefix := range slices.Compact(prefixes) {
		anonymous := Query{Key: prefix + sampleName}
		if strings.HasPrefix(prefix, within) && a.readabilityFor(anonymous) != readable {
			closed = append(closed, prefix)
		}
	}
	return closed
}

// prefixes returns the prefixes at which the decisions of a may change.
func (a *Access) prefixes() []string {
	all := []string{a.PersonalPrefix}
	for prefix := range a.Namespaces.All() {
		all = append(all, prefix)
	}
	return all
}

// readability says whether a client can get the stored messages of a key. A higher value allows
// more.
type readability uint8

const (
	unreadable readability = iota
	readableIfHookAgrees
	readable
)

// readabilityFor says whether the client of q can get the stored messages of its key in any way. It
// ignores the Action of q.
func (a *Access) readabilityFor(q Query) readability {
	const requested, notRequested = true, false // whether the client asks to resume
	var noOverride *bool                        // neither a token nor a hook sets force_recovery

	// A client that identifies itself once per connection (WithRules) is subscribed to its personal
	// key by the node, whatever the namespace says.
	if q.WithRules && a.isSubscribedByServer(q) && a.MayResume(q, notRequested, noOverride) {
		return readable
	}

	// Any other client can ask for the history, or subscribe and ask to resume. The second way also
	// covers a history that is only for subscribers, because those who may read it may resume.
	best := a.Decide(q.with(History))
	if a.MayResume(q, requested, noOverride) {
		best = max(best, a.Decide(q.with(Subscribe))) // Denied < NeedsToken < AskBackend < Allowed
	}

	switch best {
	case Allowed:
		return readable
	case AskBackend:
		return readableIfHookAgrees
	}
	return unreadable
}
