package jwtkey

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// ParseSet returns the keys in the response of an identity provider. That is a JWK Set (RFC 7517),
// or an object that maps key IDs to certificates in PEM, as Firebase publishes it. A set without
// usable keys is not an error: the provider has withdrawn all keys.
func ParseSet(data []byte) (Set, error) {
	text := []byte(normalizeText(data))
	var first json.RawMessage // Whatever follows the first value is ignored.
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&first); err != nil {
		return Set{}, jsonSyntaxError(text)
	}

	set := Set{isPublished: true}
	if err := set.addJSON(first); err != nil {
		return Set{}, err
	}
	return set, nil
}

var errNotJWKSet = errors.New(`it is not a JWK Set: there is no list "keys"`)

// parseJSONFile returns the keys in the text of a file, which has one or more JSON values.
func parseJSONFile(text []byte) (Set, error) {
	var set Set
	decoder := json.NewDecoder(bytes.NewReader(text))
	for {
		var value json.RawMessage
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return set, nil
		}
		if err != nil {
			return Set{}, jsonSyntaxError(text)
		}
		if err := set.addJSON(value); err != nil {
			return Set{}, err
		}
	}
}

// jsonSyntaxError returns an error that names the line in which text stops being one JSON value.
// It replaces the decoder's error, which may quote a part of a private key.
func jsonSyntaxError(text []byte) error {
	end := len(text)
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		end = min(end, int(syntax.Offset))
	}
	return fmt.Errorf("it is not valid JSON (line %d)", 1+bytes.Count(text[:end], []byte("\n")))
}

// addJSON adds the keys in a list of JSON Web Keys, a JWK Set, a single JSON Web Key, or an object
// with certificates.
func (s *Set) addJSON(value json.RawMessage) error {
	if value[0] == '[' {
		return s.addList(value)
	}

	var object map[string]json.RawMessage
	if err := json.Unmarshal(value, &object); err != nil {
		return errNotJWKSet
	}
	switch {
	case object["keys"] != nil:
		return s.addList(object["keys"])
	case object["kty"] != nil:
		s.addJWKs([]json.RawMessage{value})
		return nil
	case object["jwks_uri"] != nil:
		return errors.New(`it is an OpenID configuration, not a JWK Set; use the address in its member "jwks_uri"`)
	}
	return s.addCertificates(object)
}

// addList adds a list of JSON Web Keys. PHP writes a list from which an element was removed as an
// object, and Lua does so with an empty list.
func (s *Set) addList(value json.RawMessage) error {
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		var object map[string]json.RawMessage
		if json.Unmarshal(value, &object) != nil {
			return errNotJWKSet
		}
		for _, name := range slices.Sorted(maps.Keys(object)) {
			list = append(list, object[name])
		}
	}
	s.addJWKs(list)
	return nil
}

// addCertificates adds the keys in object to s. Each member of object has a key ID as its name, and
// a certificate or key in PEM format as its value.
func (s *Set) addCertificates(object map[string]json.RawMessage) error {
	if len(object) == 0 {
		return errNotJWKSet
	}
	for _, id := range slices.Sorted(maps.Keys(object)) {
		var text string
		if err := json.Unmarshal(object[id], &text); err != nil {
			return errNotJWKSet
		}
		entries := parsePEM(text)
		if len(entries) == 0 {
			return errNotJWKSet
		}
		key, err := entries[0].key()
		key.ID = id
		if entries[0].private {
			err = cmp.Or(s.notePrivate(), err)
		}
		s.add(fmt.Sprintf("key %.64q", id), key, err)
	}
	return nil
}

// addJWKs adds the usable keys of list, and skips the others: RFC 7517, section 5.
func (s *Set) addJWKs(list []json.RawMessage) {
	for i, value := range list {
		name := fmt.Sprintf("key %d", i+1)
		var k jwk
		if json.Unmarshal(value, &k) != nil {
			s.add(name, Key{}, errors.New("it is not a JSON Web Key, or a member has the wrong type"))
			continue
		}
		if k.ID != "" {
			name = fmt.Sprintf("key %.64q", k.ID)
		}
		key, err := k.key()
		if isPrivate := k.D != "" || k.K != ""; isPrivate {
			err = cmp.Or(s.notePrivate(), err)
		}
		s.add(name, key, err)
	}
}

// notePrivate records that an entry has a private key or a secret. It returns an error if the
// entry is therefore unusable.
func (s *Set) notePrivate() error {
	s.Private = true
	if s.isPublished {
		return errors.New("its private part is published, so anybody can sign tokens with it; replace that key")
	}
	return nil
}
