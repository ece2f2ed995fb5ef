package message

import (
	"bytes"
	"time"
)

// An SDK invents an idempotency key for each push that has none, and needs it only for the retries
// of that one call. Keeping such keys for a day would take far more space than the messages of a
// key that holds only its newest value.
const (
	// BriefIdemPrefix begins an idempotency key that is remembered only for BriefIdemWindow. The
	// SDKs for JavaScript and Python have the same text.
	BriefIdemPrefix = "gopush-auto-"
	BriefIdemWindow = 15 * time.Minute
)

// IsBriefIdemKey reports whether an idempotency key begins with BriefIdemPrefix.
func IsBriefIdemKey(idemKey []byte) bool { return bytes.HasPrefix(idemKey, []byte(BriefIdemPrefix)) }

// IdemWindow returns how long to remember an idempotency key, given the time for ordinary ones.
func IdemWindow(idemKey []byte, usual time.Duration) time.Duration {
	if IsBriefIdemKey(idemKey) {
		return min(usual, BriefIdemWindow)
	}
	return usual
}
