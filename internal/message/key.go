package message

import (
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// MaxKeyBytes is the upper limit for the setting max_key_bytes.
const MaxKeyBytes = 255

// ErrKey is returned for an invalid key.
var ErrKey = errors.New("bad key")

// CheckKey returns nil if key consists of 1 to maxBytes bytes of UTF-8 without control characters.
// Otherwise it returns an error that wraps ErrKey and describes the problem.
func CheckKey(key string, maxBytes int) error {
	switch {
	case key == "":
		return fmt.Errorf("%w: empty", ErrKey)
	case len(key) > maxBytes:
		return fmt.Errorf("%w: %d bytes, max_key_bytes is %d", ErrKey, len(key), maxBytes)
	case !utf8.ValidString(key):
		return fmt.Errorf("%w: not UTF-8", ErrKey)
	}
	for _, r := range key {
		if unicode.IsControl(r) {
			return fmt.Errorf("%w: control character %U", ErrKey, r)
		}
	}
	return nil
}
