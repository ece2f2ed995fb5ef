package gateway

import "gopush/internal/message"

// Guard decides who may subscribe to which keys. It judges the subscriptions whose protocol has set
// neither Join.Secret nor Join.Admit. Its methods must not block.
type Guard interface {
	// ChecksToken reports whether Config.Authorize must check token, which may be empty.
	ChecksToken(key, token string) bool
	// Allows reports whether a client may subscribe to key without any question to the backend. The
	// arguments "user" and "proof" come from the client's credential for key.
	Allows(key, user string, proof message.Proof) bool
	// Review is called on the event loop if Allows refuses a subscription of a request, or if the
	// request has headers for the backend. The tokens have been checked. Review refuses
	// subscriptions by setting Join.Why, or sets Join.Ask.
	Review(s Session, joins []Join)
	// IsSealed reports whether key is closed to all clients of public listeners, even if their
	// protocol has admitted them.
	IsSealed(key string) bool
}
