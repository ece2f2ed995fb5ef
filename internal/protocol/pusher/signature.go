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

// verify returns nil if signature signs text with a secret of the app key. Otherwise it returns
// errAppKey or errSignature.
func (a *App) verify(appKey, signature string, text []byte) error {
	err := errAppKey
	for _, c := range a.Credentials {
		if c.Key != appKey {
			continue
		}
		if hmac.Equal([]byte(c.sign(text)), []byte(signature)) {
			return nil
		}
		err = errSignature
	}
	return err
}

// checkSubscription returns nil if auth, which is "KEY:SIGNATURE", allows the socket to subscribe
// to the channel. The parameter channelData is the string that the client has sent, or "". The
// error can be shown to the client.
func (a *App) checkSubscription(auth, socketID, channel, channelData string) error {
	text := socketID + ":" + channel
	if channelData != "" {
		text += ":" + channelData
	}
	return a.checkAuth(auth, text)
}

// checkSignIn is like checkSubscription, for a socket that signs in with the string userData.
func (a *App) checkSignIn(auth, socketID, userData string) error {
	return a.checkAuth(auth, socketID+"::user::"+userData)
}

// maxQuotedBytes limits how much of a signed text an error repeats.
const maxQuotedBytes = 500

func (a *App) checkAuth(auth, text string) error {
	appKey, signature, ok := strings.Cut(auth, ":")
	if !ok {
		return errors.New(`auth must have the form "KEY:SIGNATURE"; get it from the backend's authorization endpoint`)
	}
	switch err := a.verify(appKey, signature, []byte(text)); {
	case errors.Is(err, errAppKey):
		return fmt.Errorf("auth begins with %.64q, but %w", appKey, err)
	case err != nil:
		return fmt.Errorf("%w: expected the HMAC-SHA256 of %.*q under the app's secret", err, maxQuotedBytes, text)
	}
	return nil
}
