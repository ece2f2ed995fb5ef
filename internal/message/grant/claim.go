package grant

import "gopush/internal/message"

// Rights is a set of the things that a client may do with a key.
type Rights uint8

const (
	Subscribe Rights = 1 << iota // receive new messages, and keep a position
	Publish
	History // read stored messages without subscribing
	Presence
	Count  // learn the number of subscribers
	Resume // begin a subscription with stored messages, or read a stream
)

// Rules says which access rules apply to a client.
type Rules uint8

const (
	// PerKey is for a client that sends a credential together with each key.
	PerKey Rules = iota
	// Legacy is like PerKey, but the setting legacy_history applies too.
	Legacy
	// Connected is for a client that identifies itself once. The setting "rules" applies too.
	Connected
	// AnyProtocol is for a request that accompanies a subscription, such as an acknowledgement. The
	// client must be allowed to subscribe with at least one protocol.
	AnyProtocol
	// Signed is for a client whose signature the protocol has verified with its own signing keys.
	Signed
	// Backend is for a caller with an API key, to which no rule applies.
	Backend
)

// A Claim says what a client wants to do with a key, and what the client has shown. Fields that are
// not set describe an anonymous client without a credential.
type Claim struct {
	Key  string
	Pass message.VerifiedToken // the client's credential for Key, or the answer of a hook
	User string                // the user of the client's connection, if it has one
	// Since must have been taken before the credential was verified, or a hook was asked.
	Since Stamp
	// ForceRecovery is the override of that name from the token or the subscribe hook, or nil.
	ForceRecovery *bool

	Signer uint32 // the auth.Signer of a Connected client's connection token, or 0
	Need   Rights
	Rules  Rules
	// IsListed means that a backend has subscribed the client to Key, for example in the claim
	// "channels" of its connection token.
	IsListed     bool
	IsSubscribed bool // the client subscribes to Key, or is about to
	IsApproved   bool // the message is pushed only if the publish hook accepts it
	// HasKeyUser means that only a token for one key has named User. Such a user has no rights in
	// the keys for which the client has no token.
	HasKeyUser bool
	// AsksToResume means that a Connected client has asked for a subscription that can be resumed.
	AsksToResume bool
}

// Proof returns the kind of credential that the client has for c.Key. A subscription that a backend
// has started counts as a token for the key.
func (c *Claim) Proof() message.Proof {
	if c.IsListed && c.Rules == Connected {
		return message.TokenProof
	}
	return c.Pass.Proof()
}

// EntitledUser returns the user whose rights the client has in c.Key, or "".
func (c *Claim) EntitledUser() string {
	if c.Pass.User() == "" && c.Rules == Connected && (!c.HasKeyUser || c.Proof() == message.TokenProof) {
		return c.User
	}
	return c.Pass.User()
}
