package pusher

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"strings"
	"sync"
)

// A signer signs with one secret. It reuses its HMAC states, because making one costs more than
// signing a request.
type signer struct{ macs sync.Pool }

type mac struct {
	hash.Hash
	sum [sha256.Size]byte
}

func newSigner(secret string) *signer {
	return &signer{sync.Pool{New: func() any { return &mac{Hash: hmac.New(sha256.New, []byte(secret))} }}}
}

// sign returns the hexadecimal HMAC-SHA256 of text.
func (s *signer) sign(text []byte) (signature [2 * sha256.Size]byte) {
	m := s.macs.Get().(*mac)
	defer s.macs.Put(m)
	m.Reset()
	m.Write(text)
	hex.Encode(signature[:], m.Sum(m.sum[:0]))
	return signature
}

var (
	errAppKey    = errors.New("the key is not a key of this app")
	errSignature = errors.New("invalid signature")
)

// verify returns the index of the credential with the given app key whose secret has signed text.
// If there is none, it returns errAppKey or errSignature.
func (a *App) verify(appKey, signature string, text []byte) (index int, err error) {
	err = errAppKey
	for i, c := range a.Credentials {
		if c.Key != appKey {
			continue
		}
		if want := a.signers[i].sign(text); hmac.Equal(want[:], []byte(signature)) {
			return i, nil
		}
		err = errSignature
	}
	return 0, err
}

// maxQuotedBytes limits how much of a signed text an error repeats.
const maxQuotedBytes = 500

// checkAuth returns nil if auth, which is "KEY:SIGNATURE", signs the client's socket ID together
// with subject. It remembers which credential has made the signature. The error can be shown to the
// client.
func (c *client) checkAuth(auth, subject string) error {
	appKey, signature, ok := strings.Cut(auth, ":")
	if !ok {
		return errors.New(`auth must have the form "KEY:SIGNATURE"; get it from the backend's authorization endpoint`)
	}
	text := c.socket.String() + ":" + subject
	index, err := c.app.verify(appKey, signature, []byte(text))
	switch {
	case errors.Is(err, errAppKey):
		return fmt.Errorf("auth begins with %.64q, but %w", appKey, err)
	case err != nil:
		return fmt.Errorf("%w: expected the HMAC-SHA256 of %.*q under the app's secret", err, maxQuotedBytes, text)
	}
	c.signers |= 1 << index
	return nil
}
