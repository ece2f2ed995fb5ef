package auth

import (
	"strings"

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
)

// Request describes a client of a public listener that wants to perform an action on a key.
type Request struct {
	Action Action
	Key    string
	User   string        // empty for an anonymous client
	Proof  message.Proof // the kind of credential that the client has for Key
	// WithRules means that the setting "rules" applies, and that the markers "$" and "#" also
	// reserve keys for which no class is set. That is so for clients that identify themselves once.
	WithRules bool

	IsConnected  bool // the client has identified itself, so Access.RequiresTokens is satisfied
	IsSubscribed bool // the client subscribes to Key, or is about to
}

// Verdict is the decision about a Request.
type Verdict uint8

const (
	Denied     Verdict = iota // no token for the key would help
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

// Access holds the rules for the clients of public listeners, which package authority applies. It
// is immutable, and a reload replaces it. With the zero value, clients need a token for every key.
type Access struct {
	Namespaces *namespace.Table
	// OpenByDefault means that all clients may read the keys for which no namespace sets a class. It
	// stands for auth = none. Otherwise clients need a token for these keys.
	OpenByDefault bool
	OpenHistory   bool // stands for legacy_history = open
	IgnoreMarkers bool // "$" and "#" have no special meaning in keys
	// HasUsers means that clients can get a user from a JWT. Without users, nobody could read a key
	// such as "room#1", so the marker "#" is ignored in keys for which no class is set.
	HasUsers bool
	Sealed   string // a key that no client may use, whatever its token says; may be empty
	// PersonalPrefix precedes a user's ID in the user's personal key. It is empty if there are no
	// personal keys. Such a key is reserved for its user, and for clients with a token for it.
	// Namespaces can add further personal keys, to which the server does not subscribe clients.
	PersonalPrefix string
	Apps           Apps // may be nil

	ChecksTokens   bool // a token must be valid even if the client does not need it
	RequiresTokens bool // a client without any credential has no rights
}

// Decide decides a request. It does not block or allocate.
func (a *Access) Decide(r Request) Verdict {
	policy := a.Namespaces.For(r.Key)
	if r.Action == Count {
		r.Action = Presence
		if policy.Presence.Class == namespace.Unset {
			r.Action = Subscribe
		}
	}
	grant, hasMarkers := a.grantFor(r)
	switch {
	case grant.Class == namespace.Nobody, a.IsSealed(r.Key), !a.matchesPattern(r.Key, policy), !r.meetsSubscriberClass(grant.Class):
		return Denied
	case r.Proof != message.TokenProof && a.isHiddenByApp(r, grant), a.RequiresTokens && r.Proof == message.NoProof && !r.IsConnected:
		return NeedsToken
	}
	marker := unmarked
	switch owner, isPersonal := a.personalOwner(r.Key); {
	case policy.Markers != namespace.MarkersDefault:
		if isPersonal && (owner != r.User || owner == "") && r.Action != Publish && r.Proof != message.TokenProof {
			return NeedsToken
		}
		if verdict, isDecided := decideByMarkers(r, policy.Markers); isDecided {
			return verdict
		}
	// With a separator, "$inbox:a#7" has the policy of "inbox:", but its marker "$" still applies.
	case policy.IsPersonal && !strings.HasPrefix(r.Key, policy.PersonalFrom.Prefix) && !a.IgnoreMarkers:
		marker = excluded
	case isPersonal && owner == r.User && owner != "":
		marker = listed
	case isPersonal: // The rest of the key is one user ID, even if it contains "," or "#".
		marker = excluded
	case hasMarkers:
		marker = markerOf(r.Key, grant.Prefix, r.User)
	}
	switch {
	case marker == excluded && r.Proof != message.TokenProof, grant.Class == namespace.Token && !r.holdsKey():
		return NeedsToken
	case grant.Class == namespace.Users && r.User == "" && marker != excluded:
		return Denied
	// The publish hook checks the content of messages, so no credential replaces it.
	case grant.Class == namespace.Backend && (r.Action == Publish || marker != listed && r.Proof < message.BackendProof):
		return AskBackend
	}
	return Allowed
}

// meetsSubscriberClass returns false if class is a class of subscribers to which the client does
// not belong.
func (r Request) meetsSubscriberClass(class namespace.Class) bool {
	switch class {
	case namespace.Subscribers:
		return r.IsSubscribed
	case namespace.SubscribedUsers:
		return r.IsSubscribed && r.User != ""
	}
	return true
}

// CheckKey returns ErrNamespace, ErrKeyPattern or ErrNoOwner if no client may ask for key, whatever
// its rights.
func (a *Access) CheckKey(key string) error {
	switch policy := a.Namespaces.For(key); {
	case policy.IsUnknown:
		return ErrNamespace
	case !a.matchesPattern(key, policy):
		return ErrKeyPattern
	case a.LacksOwner(key):
		return ErrNoOwner
	}
	return nil
}

func (a *Access) matchesPattern(key string, policy *namespace.Policy) bool {
	return policy.KeyPattern == nil || policy.KeyPattern.MatchString(a.Namespaces.NameOf(key))
}

// MayResume reports whether a subscription may begin with stored messages. The request describes
// the subscriber, and its Action is ignored. The parameter "isRequested" means that the client has
// made the subscription itself and has asked to resume. The override comes from the subscription's
// token or from a hook, and may be nil.
func (a *Access) MayResume(r Request, isRequested bool, override *bool) bool {
	switch mode := a.Namespaces.For(r.Key).Resume; {
	case mode == namespace.ResumeDefault, override == nil && mode == namespace.ResumeAlways, override != nil && *override:
		return true
	case !isRequested, r.Proof == message.BackendProof:
		return false
	case mode == namespace.ResumeRequested:
		return true
	}
	r.Action, r.IsSubscribed = History, true
	return a.Decide(r) == Allowed
}

// DecideAnyProtocol decides whether the client of r could subscribe with at least one protocol. It
// therefore considers the setting "rules", and the personal key to which the node itself subscribes
// a client.
func (a *Access) DecideAnyProtocol(r Request) Verdict {
	if a.isSubscribedByServer(r) && r.Proof == message.IdentityProof && !a.IsSealed(r.Key) {
		return Allowed
	}
	verdict := a.Decide(r)
	r.WithRules = true
	return max(verdict, a.Decide(r))
}

// ShowsHistoryToConnection reports whether the client of r could read the history of its key over
// a connection that identifies itself once. The parameter "isListed" means that the client's
// credential tells the node to subscribe it to the key. Such a subscription counts as a token.
func (a *Access) ShowsHistoryToConnection(r Request, isListed bool) bool {
	r.Action, r.WithRules = History, true
	if isListed || a.isSubscribedByServer(r) && r.Proof == message.IdentityProof {
		r.Proof, r.IsSubscribed = message.TokenProof, true
	}
	return a.Decide(r) == Allowed
}

// HasOpenHistory reports whether /1/msg/get needs no token for key.
func (a *Access) HasOpenHistory(key string) bool {
	return a.OpenHistory && a.IsDefault(key) && !a.LacksOwner(key)
}

// holdsKey reports whether the client belongs to the class namespace.Token. A client that the
// backend's hook has admitted as a subscriber also belongs to that class, for all actions except
// Subscribe. This lets a namespace limit such an action to the key's subscribers.
func (r Request) holdsKey() bool {
	return r.Proof == message.TokenProof || r.Proof == message.BackendProof && r.Action != Subscribe
}

// IsSealed reports whether key is closed to all clients, even to those that the server subscribes.
func (a *Access) IsSealed(key string) bool {
	return key == a.Sealed && key != "" || a.Namespaces.IsUnknown(key) || a.LacksOwner(key)
}

// ReservedFor returns the users for whom key is reserved: the owner of a personal key, or the users
// after the marker "#". It returns nil for any other key.
func (a *Access) ReservedFor(key string) []string {
	if owner, isPersonal := a.personalOwner(key); isPersonal {
		return []string{owner}
	}
	if at := strings.LastIndexByte(key, usersMarker); at >= 0 && a.hasUsersMarker(key) {
		return strings.Split(key[at+1:], ",")
	}
	return nil
}

// hasUsersMarker reports whether "#" has a meaning in key.
func (a *Access) hasUsersMarker(key string) bool {
	markers := a.Namespaces.For(key).Markers
	return markers == namespace.MarkersUsers || markers == namespace.MarkersDefault && !a.IgnoreMarkers
}

func (a *Access) isPersonal(key string) bool {
	_, isPersonal := a.personalOwner(key)
	return isPersonal
}

// IsDefault reports whether key is neither personal nor private to an app, and no namespace says
// who may read it. The setting auth alone then decides for the requests without Request.WithRules.
func (a *Access) IsDefault(key string) bool {
	p := a.Namespaces.For(key)
	return p.Subscribe.Class == namespace.Unset && p.History.Class == namespace.Unset && p.Markers == namespace.MarkersDefault &&
		!a.isPersonal(key) && !a.isPrivate(key)
}

// AcceptsRegistered reports whether a registered token that names no user can grant any access to
// key. With auth = none, that is so only if the key is personal or private to an app, or if a
// namespace sets a class for it.
func (a *Access) AcceptsRegistered(key string) bool {
	return !a.OpenByDefault || !a.IsDefault(key) || a.Namespaces.For(key).Access != namespace.Access{}
}

// Class returns the class of clients that may perform the action of r on its key, ignoring the
// markers "$" and "#" in the key. The result is never namespace.Unset.
func (a *Access) Class(r Request) namespace.Class {
	grant, _ := a.grantFor(r)
	return grant.Class
}

// UsesToken reports whether a token for the key of r changes any verdict for that client. It
// ignores the Action and the Proof of r.
func (a *Access) UsesToken(r Request) bool {
	for r.Action = range Presence + 1 {
		r.Proof = message.NoProof
		without := a.Decide(r)
		r.Proof = message.TokenProof
		if a.Decide(r) != without {
			return true
		}
	}
	return false
}

// grantFor returns the grant that applies to r, with the node's default if no namespace has one. It
// also reports whether markers have a meaning for r.
func (a *Access) grantFor(r Request) (grant namespace.Grant, hasMarkers bool) {
	policy := a.Namespaces.For(r.Key)
	grants := &policy.Access
	if r.WithRules {
		grants = &policy.WithRules
	}
	grant = *[...]*namespace.Grant{&grants.Subscribe, &grants.Publish, &grants.History, &grants.Presence}[r.Action]
	switch isOwned, _ := a.appKey(r.Key); {
	case isOwned && r.Action == Publish:
		return namespace.Grant{Class: namespace.Nobody}, false
	case grant.Class != namespace.Unset:
		return grant, !a.IgnoreMarkers
	case r.Action == Publish || r.Action == Presence:
		return namespace.Grant{Class: namespace.Nobody}, false
	case policy.IsPersonal, a.isPersonal(r.Key):
		return namespace.Grant{Class: namespace.Users}, false
	case !a.OpenByDefault || r.WithRules && strings.HasPrefix(r.Key, privateMarker):
		return namespace.Grant{Class: namespace.Token}, false
	}
	return namespace.Grant{Class: namespace.Everybody}, r.WithRules && a.HasUsers && !a.IgnoreMarkers
}

// As in Centrifugo, the markers "$" and "#" reserve a key for certain clients. A key that begins
// with "$" is reserved for clients with a token for it, unless the prefix that grants the right
// begins with "$" too. A key such as "name#17,18" is reserved for the listed users, and for clients
// with a token for it.
const (
	privateMarker = namespace.PrivateMarker
	usersMarker   = '#'
)

// marker says what the markers of a key mean for a client.
type marker uint8

const (
	unmarked marker = iota
	listed          // the key lists the client's user
	excluded        // the key is reserved for other clients
)

// markerOf returns what the markers of key mean for user. The parameter "prefix" is the prefix that
// grants the right in question.
func markerOf(key, prefix, user string) marker {
	if strings.HasPrefix(key, privateMarker) && !strings.HasPrefix(prefix, privateMarker) {
		return excluded
	}
	return usersMarkerOf(key, user)
}

// decideByMarkers decides r in a namespace whose markers affect only the right to subscribe. If
// isDecided is false, the class of the right decides.
func decideByMarkers(r Request, markers namespace.Markers) (verdict Verdict, isDecided bool) {
	switch {
	case r.Action != Subscribe:
		return Denied, false
	case r.Proof == message.TokenProof:
		return Allowed, true
	case strings.HasPrefix(r.Key, privateMarker):
		return NeedsToken, true
	case markers != namespace.MarkersUsers:
		return Denied, false
	}
	marker := usersMarkerOf(r.Key, r.User)
	if marker == listed {
		return Allowed, true
	}
	return NeedsToken, marker == excluded
}

// usersMarkerOf returns what the marker "#" in key means for user.
func usersMarkerOf(key, user string) marker {
	at := strings.LastIndexByte(key, usersMarker)
	if at < 0 {
		return unmarked
	}
	for name := range strings.SplitSeq(key[at+1:], ",") {
		if name == user && user != "" {
			return listed
		}
	}
	return excluded
}

// Apps tells which keys belong to apps, such as those of Pusher's protocol. An app admits
// its own clients with its own signatures, so Access decides only about the clients of other
// protocols. These cannot publish to an app's keys, and cannot be its users; see
// JWTConfig.IsAppUser.
type Apps interface {
	// OwnsKey reports whether key belongs to an app, and whether the app's own clients need a
	// signature to read it. It must not block or allocate.
	OwnsKey(key string) (isOwned, isPrivate bool)
	// UserOfKey returns the user's ID if key is a user's own channel, and otherwise "". It must not
	// block.
	UserOfKey(key string) string
}

// ErrAppUser means that a credential names a user whom only an app's signature may name.
var ErrAppUser = withDetail(message.ErrToken, "its user belongs to a Pusher app, and only that app may name the user")

// appKey is like Apps.OwnsKey, and also works if there are no apps.
func (a *Access) appKey(key string) (isOwned, isPrivate bool) {
	if a.Apps == nil {
		return false, false
	}
	return a.Apps.OwnsKey(key)
}

// isPrivate reports whether only clients with a token for key may use it, whatever its namespace
// says.
func (a *Access) isPrivate(key string) bool {
	_, isPrivate := a.appKey(key)
	return isPrivate
}

// isHiddenByApp reports whether r needs a token because its key belongs to an app. The members of
// even a public channel include the app's signed-in users, so only a namespace within the app's
// prefix can show them to other clients.
func (a *Access) isHiddenByApp(r Request, grant namespace.Grant) bool {
	isOwned, isPrivate := a.appKey(r.Key)
	if isOwned && !isPrivate && r.Action == Presence {
		isWithinApp, _ := a.appKey(grant.Prefix)
		return !isWithinApp
	}
	return isPrivate
}
