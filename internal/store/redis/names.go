package redis

import (
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// After the prefix, a Redis key has a letter that says which kind of data it holds. The string
// constant "kinds" lists the letters of the six Redis keys that make up one gopush key, in the
// order of KEYS in lua/record.lua. Its last letter, "o", marks the Redis key that names the owner
// node.
const (
	kinds      = "rsxgco"
	recordKind = 'r'
	streamKind = 's'
	tokenKind  = 't'
	idemKind   = 'i'
	dummyKind  = 'w'

	// The Redis keys of a set of items have the name of the set in place of a gopush key.
	itemKind       = 'h'
	itemNameKind   = 'n'
	itemExpiryKind = 'e'
)

// name returns the Redis key for one kind of data of key, such as "gopush:r{user 7}". The text in
// the first braces is the hash tag, which selects the slot in a Redis Cluster. A key that begins
// with "}" would leave the tag empty, so it is placed after the fixed tag "{-}", as in
// "gopush:r{-}}seven.".
func (s *Store) name(kind byte, key string) string {
	if strings.HasPrefix(key, "}") {
		return s.cfg.Prefix + string(kind) + "{-}" + key + "."
	}
	return s.cfg.Prefix + string(kind) + "{" + key + "}"
}

// keyOf returns the gopush key that a Redis key belongs to. It is the inverse of Store.name.
func (s *Store) keyOf(kind byte, name string) (key string, ok bool) {
	key, ok = strings.CutPrefix(name, s.cfg.Prefix+string(kind)+"{")
	if !ok {
		return "", false
	}
	if key, ok := strings.CutSuffix(key, "}"); ok {
		return key, true
	}
	return strings.CutSuffix(strings.TrimPrefix(key, "-}"), ".")
}

// idemName returns the Redis key that records the idempotency key of the entry e. It consists of a
// prefix such as "gopush:i{user7}" and 22 characters of the idempotency key's hash. That Redis key
// has a TTL, so the store need not delete it.
func (s *Store) idemName(e *store.Entry) string {
	id := e.IdemHash()
	return s.name(idemKind, e.Key) + base64.RawURLEncoding.EncodeToString(id[:])
}

// names returns the Redis keys that hold the data of key, in the order that record.lua expects.
func (s *Store) names(key string) []string {
	return s.appendNames(make([]string, 0, len(kinds)), key)
}

// appendNames appends the Redis keys that hold the data of key to dst. The strings share one
// allocation.
func (s *Store) appendNames(dst []string, key string) []string {
	first := s.name(kinds[0], key)
	var all strings.Builder
	all.Grow(len(kinds) * len(first))
	for i := range kinds {
		all.WriteString(s.cfg.Prefix)
		all.WriteByte(kinds[i])
		all.WriteString(first[len(s.cfg.Prefix)+1:])
		dst = append(dst, all.String()[i*len(first):])
	}
	return dst
}

// escapeGlob escapes the characters that are special in a SCAN pattern.
func escapeGlob(prefix string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(prefix)
}

// formatID formats a message ID with 19 digits, so that scripts can compare IDs as strings. A
// negative ID becomes 0.
func formatID(id int64) string {
	digits := strconv.AppendInt(make([]byte, 0, 24), max(id, 0), 10)
	return zeros[len(digits):] + string(digits)
}

const zeros = "0000000000000000000" // padding for formatID

// parseID parses a message ID, with or without padding. The empty string is 0.
func parseID(s string) (int64, error) {
	if s == "" {
		return 0, nil
	}
	return strconv.ParseInt(s, 10, 64)
}

// formatStreamID formats a message ID as the ID of a stream entry.
func formatStreamID(id int64) string { return message.FormatID(max(id, 0)) }

// formatTime formats t in Unix milliseconds, capped at message.Never.
func formatTime(t time.Time) string {
	return strconv.FormatInt(min(t.UnixMilli(), message.Never.UnixMilli()), 10)
}
