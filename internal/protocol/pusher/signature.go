package pusher

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// sign returns the hexadecimal HMAC-SHA256 of text.
func (c Credential) sign(text []byte) string {
	mac := hmac.New(sha256.New, []byte(c.Secret))
	mac.Write(text)
	return hex.EncodeToString(mac.Sum(nil))
}

var (
	errAppKey    = errors.New("the key is not a key of this app")
	errSignature = errors.New("invalid signature")
)

// verify returns the index of the credential with the given app key whose secret has signed text.
// If there is none, it returns errAppKey or errSignature.
func (a *App) verify(appKey, signature string, text []byte) (signer int, err error) {
	err = errAppKey
	for i, c := range a.Credentials {
		if c.Key != appKey {
			continue
		}
		if hmac.Equal([]byte(c.sign(text)), []byte(signature)) {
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
	signer, err := c.app.verify(appKey, signature, []byte(text))
	switch {
	case errors.Is(err, errAppKey):
		return fmt.Errorf("auth begins with %.64q, but %w", appKey, err)
	case err != nil:
		return fmt.Errorf("%w: expected the HMAC-SHA256 of %.*q under the app's secret", err, maxQuotedBytes, text)
	}
	c.signers |= 1 << signer
	return nil
}
