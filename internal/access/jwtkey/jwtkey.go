// Package jwtkey reads the keys that verify JSON Web Tokens, in the forms in which people and
// identity providers have them: PEM, DER, certificates, JSON Web Keys and shared secrets.
//
// No error or warning of this package contains key material.
package jwtkey

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// MinSecretBytes is the length of the shortest shared secret. A client that has one token can
// guess a shorter secret offline.
const MinSecretBytes = 16

// Sizes of RSA keys, in bits.
const (
	minRSABits  = 1024  // package rsa refuses shorter keys
	safeRSABits = 2048  // RFC 7518, section 3.3
	maxRSABits  = 16384 // the time to verify a signature grows with the size
)

// A Key verifies signatures.
type Key struct {
	ID          string   // the "kid" of a JSON Web Key, or ""
	Material    any      // []byte, *rsa.PublicKey, *ecdsa.PublicKey or ed25519.PublicKey
	Algorithms  []string // the values of "alg" that the key may be used with
	Fingerprint [sha256.Size]byte
}

// A Set is the result of reading a key file or a JWK Set.
type Set struct {
	Keys    []Key
	Skipped []string // for each entry that cannot verify signatures, the reason
	Risks   []string // for each risk of a key in Keys, a sentence with advice
	Private bool     // the input contains a private key or a shared secret

	isPublished bool // the input comes from a URL, where anybody may have read it
}

// add adds key to s if err is nil. Otherwise it records err as the reason why the entry with the
// given name is skipped.
func (s *Set) add(name string, key Key, err error) {
	if err != nil {
		s.Skipped = append(s.Skipped, name+": "+err.Error())
		return
	}
	s.Keys = append(s.Keys, key)
	if public, ok := key.Material.(*rsa.PublicKey); ok && public.N.BitLen() < safeRSABits {
		s.Risks = append(s.Risks, fmt.Sprintf("%s is an RSA key of only %d bits, which an attacker may break; replace it with one of at least %d bits",
			name, public.N.BitLen(), safeRSABits))
	}
}

// CheckNotEmpty returns an error with the reasons if s has no key, and otherwise nil.
func (s *Set) CheckNotEmpty() error {
	const maxReasons = 3
	switch {
	case len(s.Keys) > 0:
		return nil
	case len(s.Skipped) == 0:
		return errors.New("it contains no key")
	}
	return errors.New("it contains no usable key: " + strings.Join(s.Skipped[:min(len(s.Skipped), maxReasons)], "; "))
}

var errKeyType = errors.New("only RSA, ECDSA (P-256, P-384, P-521) and Ed25519 keys are supported")

// newKey returns the Key for a public key. A key allows only the algorithms of its own type.
// Otherwise anybody could sign tokens with an HMAC whose secret is the public key.
func newKey(public any) (Key, error) {
	key := Key{Material: public}
	switch public := public.(type) {
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < minRSABits || bits > maxRSABits {
			return Key{}, fmt.Errorf("an RSA key of %d bits is not supported; use one of %d to %d bits", bits, safeRSABits, maxRSABits)
		}
		key.Algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	case *ecdsa.PublicKey:
		// RFC 7518, section 3.4: each curve has one algorithm.
		algorithm, ok := map[elliptic.Curve]string{elliptic.P256(): "ES256", elliptic.P384(): "ES384", elliptic.P521(): "ES512"}[public.Curve]
		if !ok {
			return Key{}, errKeyType
		}
		key.Algorithms = []string{algorithm}
	case ed25519.PublicKey:
		key.Algorithms = []string{"EdDSA"}
	default:
		return Key{}, errKeyType
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	key.Fingerprint = sha256.Sum256(der)
	return key, err
}

// Algorithm returns the name that Key.Algorithms uses for a value of "alg".
func Algorithm(alg string) string {
	if alg == "Ed25519" { // the newer name of EdDSA with this curve
		return "EdDSA"
	}
	return alg
}

// FromSecret returns the keys for a shared secret, or nil if the secret is empty.
//
// Some JWT libraries sign with the text of a secret, and others decode it from base64 or
// hexadecimal first. The decoded forms are as hard to guess as the text, so FromSecret returns a
// key for the text and for each decoded form that is long enough. The secret may also be a JSON
// Web Key of the type "oct".
func FromSecret(secret []byte) (keys []Key) {
	add := func(b []byte) {
		keys = append(keys, Key{Material: b, Algorithms: []string{"HS256", "HS384", "HS512"}, Fingerprint: sha256.Sum256(b)})
	}
	if len(secret) == 0 {
		return nil
	}
	add(secret)
	if b, err := DecodeBase64(strings.TrimPrefix(string(secret), "base64:")); err == nil && len(b) >= MinSecretBytes {
		add(b)
	}
	if b, err := hex.DecodeString(string(secret)); err == nil && len(b) >= MinSecretBytes {
		add(b)
	}
	var key jwk
	if json.Unmarshal(secret, &key) == nil && key.Type == "oct" {
		if b, err := DecodeBase64(key.K); err == nil && len(b) >= MinSecretBytes {
			add(b)
		}
	}
	return keys
}

// DecodeBase64 decodes text in the standard or the URL alphabet, with or without padding.
func DecodeBase64(text string) ([]byte, error) {
	text = strings.TrimRight(text, "=")
	if strings.ContainsAny(text, "+/") {
		return base64.RawStdEncoding.DecodeString(text)
	}
	return base64.RawURLEncoding.DecodeString(text)
}

// RedactURL returns the URL of a key set for logs and errors. It masks the user, the password and
// the query, in which some providers expect an API key.
func RedactURL(address string) string {
	const mask = "xxxxx"
	u, err := url.Parse(address)
	if err != nil || u.Opaque != "" {
		return mask
	}
	if u.User != nil {
		u.User = url.User(mask)
	}
	if u.RawQuery != "" {
		u.RawQuery = mask
	}
	return u.String()
}
