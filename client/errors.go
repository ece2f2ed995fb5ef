package client

import (
	"errors"
	"fmt"
)

// Reasons for which a server refuses a subscription. Subscribe returns ErrToken, ErrUnknownKey and
// ErrRefused to its caller, because a retry would fail as well.
var (
	// ErrToken means that the token is missing, wrong, expired or revoked. Get a new token from
	// your backend.
	ErrToken = errors.New("token refused: it is missing, wrong, expired or revoked")
	// ErrUnknownKey means that the key has as many subscribers as the server's setting
	// max_subscribers_per_key allows. For one heartbeat interval plus 15 s after a lost connection,
	// Subscribe retries instead of returning this error, because the server may still count that
	// connection.
	ErrUnknownKey = errors.New("the key has reached max_subscribers_per_key")
	// ErrRefused means that the server does not accept Config.Key or Config.Heartbeat.
	ErrRefused = errors.New("subscription refused: the server does not accept this key or heartbeat (settings max_key_bytes and min_heartbeat)")
	// ErrAnonymous means that the server keeps no position for this client, because Config.Token
	// neither names a user nor was created by the server. Subscribe returns it if Config.Device is set.
	ErrAnonymous = errors.New("the server keeps positions only for a token that names a user, or that it has created and checks")
	// ErrOtherNode means that another node of the cluster owns the key, and that the contacted node
	// has relay = off. Subscribe retries, because the key may be moving to another node.
	// Config.OnDisconnect receives the error.
	ErrOtherNode = errors.New("another node of the cluster owns the key, and this one does not relay its messages")
)

// errProtocol means that the server's reply violates the protocol. Subscribe retries, because
// another connection may succeed.
var errProtocol = errors.New("not the gopush protocol: the address may belong to another server, or need another scheme")

// permanentError wraps an error after which neither a connection nor a request is tried again.
type permanentError struct{ error }

func (p permanentError) Unwrap() error { return p.error }

// parseErrorReply converts the code in a server's error reply, such as the "a" of "-a", to an
// error.
func parseErrorReply(reply []byte) error {
	switch string(reply) {
	case "a":
		return ErrToken
	case "c":
		return ErrUnknownKey
	case "p":
		return ErrRefused
	case "n":
		return ErrOtherNode
	}
	return fmt.Errorf("%w: error reply %.64q", errProtocol, reply)
}
