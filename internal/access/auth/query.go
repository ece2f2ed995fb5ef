package auth

import (
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// Action is something that a client wants to do with a key.
type Action uint8

const (
	Subscribe Action = iota // receive new messages, and resume after a message
	Publish
	History // read stored messages without subscribing
	Presence
	// Count is learning the number of subscribers. It needs the right Presence if a namespace sets
	// that right for the key, and otherwise the right Subscribe.
	Count

	// numBasicActions is the number of actions before Count. Each has a permission of its own.
	numBasicActions = Presence + 1
)

// Query describes a client of a public listener that wants to perform an action on a key.
type Query struct {
	Action Action
	Key    string
	User   string        // empty for an anonymous client
	Proof  message.Proof // the kind of credential that the client has for Key
	// WithRules means that the setting "rules" applies, and that the markers "$" and "#" also
	// reserve keys for which no class is set. That is so for clients that identify themselves once
	// per connection, as Centrifuge clients do, instead of sending a credential with each key.
	WithRules bool

	IsConnected  bool // the client has identified itself, so Access.RequiresTokens is satisfied
	IsForwarded  bool // the client has come through a proxy
	IsSubscribed bool // the client subscribes to Key, or is about to
	// AllowsPublish is the field of that name in the client's message.Credential for Key.
	AllowsPublish bool

	// ignoresPattern skips the check of key_pattern. Access.OwnerOf sets it, because it also
	// gets made-up keys that stand for a whole prefix, and the pattern would refuse those.
	ignoresPattern bool
}

// with returns q for another action.
func (q Query) with(action Action) Query {
	q.Action = action
	return q
}

// historyOfSubscriber returns the query with which the client of q reads the history once it has
// subscribed.
func (q Query) historyOfSubscriber() Query {
	q.Action = History
	q.IsSubscribed = true
	return q
}

func (q Query) hasTokenForKey() bool { return q.Proof == message.TokenProof }

// isFrom reports whether the client belongs to user. An anonymous client belongs to nobody.
func (q Query) isFrom(user string) bool { return q.User == user && user != "" }

// holdsKey reports whether the client belongs to the class namespace.Token. A client that the
// backend's hook has admitted as a subscriber also belongs to that class, for all actions except
// Subscribe. This lets a namespace limit such an action to the key's subscribers.
func (q Query) holdsKey() bool {
	isAdmittedSubscriber := q.Proof == message.BackendProof && q.Action != Subscribe
	return q.hasTokenForKey() || isAdmittedSubscriber
}

// meetsSubscriberClass reports whether the client belongs to class, if that is Subscribers or
// SubscribedUsers. It returns true for all other classes, which decideByClass checks.
func (q Query) meetsSubscriberClass(class namespace.Class) bool {
	switch class {
	case namespace.Subscribers:
		return q.IsSubscribed
	case namespace.SubscribedUsers:
		return q.IsSubscribed && q.User != ""
	}
	return true
}

// Verdict is the decision about a Query. A higher verdict allows more, so min and max combine them.
type Verdict uint8

const (
	Denied     Verdict = iota // denied, and a token for the key would not change that
	NeedsToken                // denied, but a token for the key would change that
	// AskBackend means that a hook decides: the publish hook for Publish, and the subscribe hook for
	// the other actions.
	AskBackend
	Allowed
)

// Err returns the reason for refusing a client with this verdict. It is nil for Allowed, and wraps
// message.ErrToken otherwise.
func (v Verdict) Err() error {
	switch v {
	case Allowed:
		return nil
	case NeedsToken:
		return message.ErrToken
	}
	return ErrNotAllowed
}
