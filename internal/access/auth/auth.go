// Package auth authenticates and authorizes callers. It checks the API keys of backends and
// operators, the opaque tokens and JSON Web Tokens of subscribers, and the access rules for keys.
//
// The package never reveals a secret that it was given. Errors and logs contain no secrets, and
// stores receive only hashes. The package knows nothing about HTTP or connections: the caller
// passes in the secret and acts on the result.
//
// The package uses these terms:
//
//   - A registered token is an opaque token for one key, whose hash is in the store. Its tag is the
//     beginning of that hash, and identifies the token in revocations.
//   - A connection token is a JWT that says who a client is. A subscription token is a JWT for one
//     key. "A token for the key" is a subscription token or a registered token.
//   - A signer is a number that stands for the signing key, issuer and audience of a verified JWT.
//     The signer is withdrawn when the node no longer accepts that combination.
//   - A class is a group of clients to which a namespace allows an action, such as all users. See
//     namespace.Class.
//   - The markers "$" and "#" reserve a key for certain clients, as in "$news" and "room#17,18".
//   - A personal key belongs to the one user whose ID it ends in, as "inbox:#17" does.
//   - An app is a Pusher app, which has its own keys and users. See Apps.
package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
)

// APIKeys is an immutable set of API keys. A reload of the settings replaces the whole set. The
// zero value and nil are empty sets.
type APIKeys struct {
	keys []*APIKey
}

// NewAPIKeys returns a set of API keys that have all rights. secrets maps each name to its secret.
// Empty secrets are ignored.
func NewAPIKeys(secrets map[string]string) *APIKeys {
	return new(APIKeys).With(secrets, Read, Push, Admin)
}

// With returns a new set with the API keys of k and additional API keys that have the given rights.
// If a secret is in both k and secrets, the additional API key takes precedence.
func (k *APIKeys) With(secrets map[string]string, rights ...string) *APIKeys {
	var more []*APIKey
	for name, secret := range secrets {
		if secret != "" {
			more = append(more, &APIKey{Name: name, Rights: rights, hash: sha256.Sum256([]byte(secret))})
		}
	}
	slices.SortFunc(more, func(a, b *APIKey) int { return strings.Compare(a.Name, b.Name) })
	if k == nil {
		return &APIKeys{more}
	}
	return &APIKeys{slices.Concat(k.keys, more)}
}

// Len returns the number of API keys.
func (k *APIKeys) Len() int {
	if k == nil {
		return 0
	}
	return len(k.keys)
}

// Find returns the API key with the given secret, or nil. Its running time does not depend on which
// API key matches, or on whether any matches.
func (k *APIKeys) Find(secret string) *APIKey {
	return k.FindHash(sha256.Sum256([]byte(secret)))
}

// FindHash is like Find, but takes the SHA-256 hash of the secret, which callers can safely keep.
func (k *APIKeys) FindHash(hash [sha256.Size]byte) (found *APIKey) {
	// The loop continues after a match, so that its time reveals nothing. The last match wins,
	// which is the API key that With has added last.
	for i := range k.Len() {
		if subtle.ConstantTimeCompare(hash[:], k.keys[i].hash[:]) == 1 {
			found = k.keys[i]
		}
	}
	return found
}

// CheckHash returns the name of the API key whose secret has the given SHA-256 hash.
func (k *APIKeys) CheckHash(hash [sha256.Size]byte) (name string, ok bool) {
	if key := k.FindHash(hash); key != nil {
		return key.Name, true
	}
	return "", false
}

// Rights of API keys. GET /v1/me returns them by these names.
const (
	Read  = "read"  // view keys, nodes and metrics, but no payloads
	Push  = "push"  // push messages
	Admin = "admin" // do everything that the rights Read and Push do not cover
)

// APIKey is the credential of a backend or an operator. It must not be modified.
type APIKey struct {
	Name   string
	Rights []string
	hash   [sha256.Size]byte
}

// String returns the name of the API key.
func (k *APIKey) String() string { return k.Name }

// CheckRight returns nil if k has the given right. Otherwise it returns an error that names the
// missing right and the settings whose API keys have it.
func (k *APIKey) CheckRight(right string) error {
	if slices.Contains(k.Rights, right) {
		return nil
	}
	settings := "api_keys"
	if right != Admin {
		settings = "api_keys_" + right + " or api_keys"
	}
	return fmt.Errorf("the API key %s lacks the right %s, it has only %s; use one of the setting %s", k.Name, right, strings.Join(k.Rights, ", "), settings)
}
