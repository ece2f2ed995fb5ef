package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// APIKeys is an immutable set of API keys. A reload of the settings replaces the whole set. The
// zero value and nil are empty sets.
type APIKeys struct {
	keys []*APIKey
}

// NewAPIKeys returns a set of API keys that have all rights. secrets maps each name to its secret.
func NewAPIKeys(secrets map[string]string) (all *APIKeys) {
	for name, secret := range secrets {
		all = all.With(APIKey{Name: name, Rights: []string{Read, Push, Admin}}, secret)
	}
	return all
}

// With returns a set with the API keys of k and one more, unless its secret is empty. If k already
// has that secret, the additional API key takes precedence.
func (k *APIKeys) With(key APIKey, secret string) *APIKeys {
	if secret == "" {
		return k
	}
	key.hash = sha256.Sum256([]byte(secret))
	if k == nil {
		return &APIKeys{[]*APIKey{&key}}
	}
	return &APIKeys{append(slices.Clip(k.keys), &key)}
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

	// AnyRight stands in place of a right if a request needs no particular one.
	AnyRight = "none"
)

// APIKey is the credential of a backend or an operator. It must not be modified.
//
// An API key with prefixes is limited: its rights apply only to its own keys, which are those that
// begin with one of the prefixes. CheckRight always refuses it, so code that knows nothing of
// prefixes is safe.
type APIKey struct {
	Name     string
	Rights   []string
	Prefixes []string
	Requests interface{ Inc() } // see CountRequest; may be nil

	hash [sha256.Size]byte
}

// String returns the name of the API key.
func (k *APIKey) String() string { return k.Name }

// CountRequest counts a request or a command that was sent with k. It does nothing if k is nil.
func (k *APIKey) CountRequest() {
	if k != nil && k.Requests != nil {
		k.Requests.Inc()
	}
}

// IsLimited reports whether k has prefixes. The result is false if k is nil.
func (k *APIKey) IsLimited() bool { return k != nil && len(k.Prefixes) > 0 }

// Covers reports whether the rights of k apply to key. The result is true if k is nil.
func (k *APIKey) Covers(key string) bool {
	return !k.IsLimited() || slices.ContainsFunc(k.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// CheckRight returns an error that names the cause, unless k has the given right for all keys.
func (k *APIKey) CheckRight(right string) error {
	if !k.has(right) {
		return k.lackOf(right)
	}
	if k.IsLimited() {
		return fmt.Errorf("%s, but this request needs an API key without prefixes", k.describeLimit())
	}
	return nil
}

// CheckKey returns an error that names the cause, unless k has the given right for key.
func (k *APIKey) CheckKey(right, key string) error {
	switch {
	case !k.has(right):
		return k.lackOf(right)
	case k.Covers(key):
		return nil
	case key == "":
		return fmt.Errorf("%s, so the request must specify one of them", k.describeLimit())
	case k.Covers(key + "#"):
		return fmt.Errorf("%s, so it cannot use the key %.100q; in a URL, write # as %%23", k.describeLimit(), key)
	}
	return fmt.Errorf("%s, so it cannot use the key %.100q", k.describeLimit(), key)
}

// CheckRightForOwnKeys is like CheckRight, but ignores the prefixes. It admits a request whose keys
// are not known yet. The caller must call CheckKey for each of them later.
func (k *APIKey) CheckRightForOwnKeys(right string) error {
	if !k.has(right) {
		return k.lackOf(right)
	}
	return nil
}

func (k *APIKey) has(right string) bool { return slices.Contains(k.Rights, right) || right == AnyRight }

// lackOf returns the error for a right that k does not have.
func (k *APIKey) lackOf(right string) error {
	advice := "list that permission on its line in api_keys"
	if right == Admin {
		advice = "use an API key with full access, which is written as NAME:SECRET in api_keys"
	}
	return fmt.Errorf("the API key %s lacks the right %s, it has only %s; %s", k.Name, right, strings.Join(k.Rights, ", "), advice)
}

func (k *APIKey) describeLimit() string {
	quoted := make([]string, len(k.Prefixes))
	for i, prefix := range k.Prefixes {
		quoted[i] = strconv.Quote(prefix)
	}
	return fmt.Sprintf("the API key %s is limited to the keys that begin with %s", k.Name, strings.Join(quoted, " or "))
}
