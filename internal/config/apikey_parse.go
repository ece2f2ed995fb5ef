package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopush/internal/message"
)

// An API key has one of two text forms:
//
//	NAME:SECRET                                    the rights of its setting
//	NAME RIGHT... [prefix=PREFIX...] secret=SECRET its own rights
//
// A text has the second form if a space or tab comes before any colon. Version 0.14.0 refuses
// those texts, so a rollback cannot give such an API key full access.

const (
	prefixLabel     = "prefix="
	credentialLabel = "secret="

	// reservedPrefix begins the keys that the nodes write themselves, such as that of the events.
	reservedPrefix = "$gopush:"

	ownRightsForm = "NAME push read prefix=PREFIX secret=SECRET"
)

var (
	errAPIKey = errors.New("an API key is NAME:SECRET, or " + ownRightsForm +
		"; the name must have no spaces or quotation marks, and the secret needs at least 8 bytes")
	errSplitAPIKey = errors.New("an API key begins with prefix= or secret=, so it seems to be a part of another one; write " +
		ownRightsForm + " on one line, without commas")
)

// UnmarshalText implements encoding.TextUnmarshaler. Its error contains no secret.
func (k *APIKey) UnmarshalText(text []byte) error {
	line := strings.TrimSpace(string(text))
	name, secret, _ := strings.Cut(line, ":")
	if strings.ContainsAny(name, " \t") {
		key, err := parseOwnRights(strings.Fields(line))
		if err == nil {
			*k = key
		}
		return err
	}

	if name == "" || strings.ContainsAny(name, `"'`) || secret == "" {
		return errAPIKey
	}
	// A line that was copied from a web page must not get full access.
	if words := strings.Fields(name); len(words) > 1 && slices.ContainsFunc(words, isKeyword) {
		return errors.New("the words of the API key are separated by no-break spaces or similar characters; type ordinary spaces")
	}
	*k = APIKey{Name: name, Secret: secret}
	return nil
}

// parseOwnRights parses the words of an API key that has its own rights. Any word may be a
// misplaced secret, so errors refer to words by their numbers.
func parseOwnRights(words []string) (APIKey, error) {
	if !slices.ContainsFunc(words, isKeyword) {
		return APIKey{}, errAPIKey
	}
	if isKeyword(words[0]) {
		return APIKey{}, errors.New("the API key has no name; write " + ownRightsForm)
	}
	if strings.ContainsAny(words[0], `"',`) {
		return APIKey{}, errors.New("the name of the API key must have no quotation marks or commas")
	}

	key := APIKey{Name: words[0]}
	for i, word := range words[1:] {
		if err := key.addWord(word); err != nil {
			return APIKey{}, fmt.Errorf("%sword %d %w", describeOwner(words), i+2, err)
		}
	}

	if key.Secret == "" {
		return APIKey{}, errors.New("the API key does not end with secret=SECRET; write " + ownRightsForm + " on one line, without commas")
	}
	if key.Rights == nil {
		return APIKey{}, fmt.Errorf("%sthere are no permissions; write push, read or both after the name", describeOwner(words))
	}
	if slices.Contains(key.Rights, readRight) && slices.Contains(key.Rights, pushRight) {
		key.Rights = []string{readRight, pushRight}
	}
	key.Rights = slices.Compact(key.Rights)
	return key, nil
}

// isKeyword reports whether word has a meaning in an API key with its own rights.
func isKeyword(word string) bool {
	isRight := word == readRight || word == pushRight || word == adminRight
	return isRight || strings.HasPrefix(word, prefixLabel) || strings.HasPrefix(word, credentialLabel)
}

// describeOwner returns the beginning of an error about the words of an API key. It is empty
// unless the first word is surely no secret.
func describeOwner(words []string) string {
	for _, word := range words {
		secret, isSecret := strings.CutPrefix(word, credentialLabel)
		if isSecret && len(secret) > len(words[0]) && plainName.MatchString(words[0]) && !plainName.MatchString(secret) {
			return "the API key " + words[0] + ": "
		}
	}
	return ""
}

// addWord applies a word that follows the name. The error continues a sentence about that word.
func (k *APIKey) addWord(word string) error {
	prefix, isPrefix := strings.CutPrefix(word, prefixLabel)
	secret, isSecret := strings.CutPrefix(word, credentialLabel)
	switch {
	// If the secret could contain spaces, a prefix after it would silently limit nothing.
	case k.Secret != "":
		return errors.New("follows secret=, which must come last; the secret must have no spaces, and a comment needs a line of its own")
	// Flags and environment variables separate API keys by commas.
	case strings.Contains(word, ","):
		return errors.New("contains a comma; separate the words by spaces, and write prefix= before each prefix")
	case word == readRight, word == pushRight:
		k.Rights = append(k.Rights, word)
	case word == adminRight:
		return errors.New("is admin, which cannot be limited; write NAME:SECRET for full access")
	case isPrefix:
		k.Prefixes = append(k.Prefixes, prefix)
		return checkKeyPrefix(prefix)
	case isSecret && secret == "":
		return errors.New("has no secret after secret=")
	case isSecret:
		k.Secret = secret
	default:
		return errors.New("is none of push, read, prefix=PREFIX and secret=SECRET")
	}
	return nil
}

// checkKeyPrefix is the part of addWord that checks a prefix.
func checkKeyPrefix(prefix string) error {
	switch {
	case prefix == "":
		return errors.New("has no prefix after prefix=; to allow all keys, leave the word out")
	case strings.HasPrefix(prefix, reservedPrefix), strings.HasPrefix(reservedPrefix, prefix):
		return errors.New("is a prefix that includes keys with " + reservedPrefix + ", which belong to the nodes")
	case strings.HasSuffix(prefix, "*"):
		return errors.New("is a prefix that ends with *, but prefixes have no wildcards; leave the * out")
	case strings.IndexAny(prefix, `"'“”„‘’`) == 0:
		return errors.New("is a prefix in quotation marks; leave them out")
	case message.CheckKey(prefix, message.MaxKeyBytes) != nil:
		return fmt.Errorf("is a prefix that no key can have, because keys have at most %d bytes of UTF-8, without control characters", message.MaxKeyBytes)
	}
	return nil
}
