package grant

import (
	"fmt"

	"gopush/internal/message"
)

// ErrForwarded refuses a client without a credential, which a proxy has brought to a node that is
// open only to its own machine.
var ErrForwarded = fmt.Errorf("%w: a proxy has forwarded this client, and with auth = \"none\" everybody who reaches the proxy could read the messages; "+
	"set auth = \"token\", or public_without_auth = true if that is intended", message.ErrToken)

// Rights is a set of the things that a client may do with a key.
type Rights uint8

const (
	Subscribe Rights = 1 << iota // receive new messages, and keep a position
	Publish
	History // read stored messages without subscribing
	Presence
	Count  // learn the number of subscribers
	Resume // begin a subscription with stored messages, or read a stream
	// SharedGroups is needed, in addition to other rights, to read or change the consumer groups
	// which backends use too. With auth = token, the client must have a registered token. Being listed
	// as a subscriber of the key is never enough; see Request.IsListed.
	SharedGroups
)

// Rules says which access rules apply to a client.
type Rules uint8

const (
	// PerKey is for a client that sends a credential together with each key.
	PerKey Rules = iota
	// Legacy is like PerKey, but the setting legacy_history may let the client read stored messages
	// without a token, as gopush-cluster does.
	Legacy
	// Connected is for a client that identifies itself once per connection, as in Centrifuge's
	// protocol. The setting "rules" applies too.
	Connected
	// AnyProtocol is for a request that accompanies a subscription, such as an acknowledgement. The
	// client must be allowed to subscribe with at least one protocol.
	AnyProtocol
	// Signed is for a client whose signature the protocol has verified with its own signing keys, as
	// Pusher's protocol does.
	Signed
	// Backend is for a caller with an API key, to which no rule applies.
	Backend
)

// A Request says what a client wants to do with a key, and what the client has proved.
type Request struct {
	Key        string
	Credential message.Credential
	User       string // the user of the client's connection, if it has one
	Since      Stamp  // only removals after this moment concern the request; see NewRequest
	// ForceRecovery is the value of "force_recovery" with which the token or the subscribe hook
	// overrides whether the client may resume. It is nil if there is no override.
	ForceRecovery *bool

	Signer message.Signer // of a Connected client's connection token, or 0
	Need   Rights
	Rules  Rules
	// IsServerSide means that the node subscribes a Connected or Signed client to Key, because a
	// backend says so.
	IsServerSide bool
	IsSubscribed bool // the client subscribes to Key, or is about to
	// IsApproved means that the caller takes care of the publish hook's approval: it pushes the
	// message only if the hook accepts it. The hook need not have been asked yet.
	IsApproved bool
	// HasKeyUser means that only a token for one key has named User. Such a user has no rights in
	// the keys for which the client has no token.
	HasKeyUser bool
	// AsksToResume means that a Connected client has asked for a subscription that can be resumed.
	AsksToResume bool
	// IsForwarded means that the client has come through a proxy. It is false for a Connected client
	// that a token or the connect hook has admitted.
	IsForwarded bool
}

// NewRequest returns the request of a client with the credential c, under the rules PerKey. The
// stamp must have been taken before c was verified, or before a hook was asked.
//
// Every protocol starts here, and adds only what it knows about the connection. The methods of
// Request work out what c means for the key, so the protocols cannot disagree about that.
func NewRequest(c message.Credential, key string, need Rights, since Stamp) Request {
	return Request{Key: key, Credential: c, Need: need, Since: since}
}

// Under returns r with other rules.
func (r Request) Under(rules Rules) Request {
	r.Rules = rules
	return r
}

// IsListed reports whether a backend has chosen the client as a subscriber of r.Key, for example in
// the claim "channels" of its connection token.
func (r *Request) IsListed() bool {
	// A token that lists keys may be printed in a public page. The page's visitors may listen, but
	// must not take messages away from the backend's workers by reading from their consumer groups.
	if r.Need&SharedGroups != 0 {
		return false
	}
	return r.IsServerSide || r.Credential.Lists(r.Key)
}

// Proof returns the strength of the client's credential for r.Key. If a backend has subscribed a
// Connected client, that counts as a token for the key. A Signed client does not need this rule,
// because its protocol has made the checks that depend on a proof.
func (r *Request) Proof() message.Proof {
	if r.IsServerSide && r.Rules == Connected {
		return message.TokenProof
	}
	return r.Credential.Proof()
}

// EntitledUser returns the user whose rights the client has in r.Key, or "".
func (r *Request) EntitledUser() string {
	// The user of the credential for the key takes precedence over that of the connection.
	if user := r.Credential.User(); user != "" {
		return user
	}

	// A client that sends a credential with each key is judged by that credential alone.
	if r.Rules != Connected {
		return ""
	}

	// A token for one key must not open the other keys of its user.
	if r.HasKeyUser && r.Proof() != message.TokenProof {
		return ""
	}
	return r.User
}
