package message

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// A Credential says what a client has proved. The client's token cannot be derived from it. The
// zero value belongs to a client that has proved nothing.
type Credential struct {
	Kind CredentialKind
	// AllowsPublish means that a KeyJWT or an answer of the subscribe hook has "allow": ["pub"].
	// The access rules decide whether that has an effect.
	AllowsPublish bool

	Signer Signer // of the JWT on which the credential is based, or 0
	// Expires is when the credential ends, in Unix seconds. It is 0 if there is no such time, and
	// for a RegisteredToken, whose expiry only the store knows.
	Expires   int64
	RecheckIn time.Duration // time until a subscription must check the credential again; 0 means never
	Hash      [32]byte      // the SHA-256 hash that identifies a RegisteredToken or a KeyJWT
	Bearer    *Bearer       // nil if the credential says nothing about its client
}

// CredentialKind says where a Credential comes from.
type CredentialKind uint8

const (
	// NoCredential gives no access. There may still be a Bearer, if the client has sent a JWT for a
	// key that needs none.
	NoCredential CredentialKind = iota
	// ConnectionToken stands for a connection token, or for the answer of the connect hook.
	ConnectionToken
	// HookAnswer means that the subscribe hook has admitted a client with a ConnectionToken to a key.
	HookAnswer
	// BareHookAnswer is like HookAnswer, for a client that has sent no credential with its request.
	BareHookAnswer
	// KeyJWT is a JWT that the backend has signed for the key.
	KeyJWT
	// RegisteredToken is a token for the key that the store knows.
	RegisteredToken
)

// A Signer is a number that identifies the origin of verified JWTs on one node: their signing key,
// issuer and audience. A connection keeps this number instead of its token.
type Signer uint32

// Bearer is what a credential says about its client. It must not be changed once it is in use.
type Bearer struct {
	Identity
	Keys    []string // the keys that a ConnectionToken lists in "channels" or "subs"
	KeyInfo string   // compact JSON that describes the client in the token's key, or empty
	Meta    string   // compact JSON that only the backend's hooks see, or empty
}

// ErrOtherUser refuses a token whose user differs from the user of the connection.
var ErrOtherUser = fmt.Errorf("%w: its user (the claim sub of a JWT) is not the user of the connection", ErrToken)

// User returns the user that c names, or "".
func (c Credential) User() string {
	if c.Bearer == nil {
		return ""
	}
	return c.Bearer.User
}

// Lists reports whether c is a ConnectionToken that lists key.
func (c Credential) Lists(key string) bool {
	return c.Kind == ConnectionToken && c.Bearer != nil && slices.Contains(c.Bearer.Keys, key)
}

// IsRegistered reports whether c is a RegisteredToken.
func (c Credential) IsRegistered() bool { return c.Kind == RegisteredToken }

// Tag returns the short form of c.Hash, by which a revocation names a token. It is 0 unless c is a
// token for a key.
func (c Credential) Tag() uint64 {
	if c.Proof() != TokenProof {
		return 0
	}
	return TagOf(c.Hash)
}

// TagOf returns the tag of the token with this hash. It is never 0, which means no token.
func TagOf(hash [32]byte) uint64 { return max(1, binary.BigEndian.Uint64(hash[:8])) }

// Proof is the strength of a credential for a key, which is all that the access rules need to know
// about its kind. A higher value is stronger.
type Proof uint8

const (
	NoProof       Proof = iota
	IdentityProof       // a credential that identifies the client, but is not made for one key
	BackendProof        // the backend's subscribe hook has admitted the client to the key
	TokenProof          // a token for the key
)

// Proof returns the strength of c.
func (c Credential) Proof() Proof {
	switch c.Kind {
	case ConnectionToken:
		return IdentityProof
	case HookAnswer, BareHookAnswer:
		return BackendProof
	case KeyJWT, RegisteredToken:
		return TokenProof
	}
	return NoProof
}
