package webpush

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
)

// The body of a request is a header and a single record (RFC 8188, section 2):
//
//	│ salt │ record size │ 65 │ sender's public key │ notification, 0x02 │ tag │
//	   16         4         1            65              encrypted         16
const (
	saltBytes       = 16
	authSecretBytes = 16
	publicKeyBytes  = 65
	tagBytes        = 16
	lastRecordMark  = 2

	// maxBodyBytes is the size that every push service must accept: RFC 8030, section 7.2.
	maxBodyBytes = 4096
	// maxNotificationBytes is the size of the largest notification that fits into such a body.
	maxNotificationBytes = maxBodyBytes - (saltBytes + 4 + 1 + publicKeyBytes) - 1 - tagBytes
)

// BrowserKeys are the keys for which the notifications of a subscription are encrypted.
type BrowserKeys struct {
	Public []byte `json:"p256dh"`
	Auth   []byte `json:"auth"`
}

// encrypt returns the body of a request that only the browser can decrypt.
func (k BrowserKeys) encrypt(notification []byte) ([]byte, error) {
	sender, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt) // Read never returns an error; it crashes the program instead.
	return k.encryptWith(sender, salt, notification)
}

// encryptWith implements RFC 8291, section 3.4. The key "sender" and the salt must be used only
// once.
func (k BrowserKeys) encryptWith(sender *ecdh.PrivateKey, salt, notification []byte) ([]byte, error) {
	browser, err := ecdh.P256().NewPublicKey(k.Public)
	if err != nil {
		return nil, err
	}
	shared, err := sender.ECDH(browser)
	if err != nil {
		return nil, err
	}
	senderPublic := sender.PublicKey().Bytes()
	secret, secretErr := hkdf.Key(sha256.New, shared, k.Auth, "WebPush: info\x00"+string(k.Public)+string(senderPublic), 32)
	key, keyErr := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, nonceErr := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: nonce\x00", 12)
	block, blockErr := aes.NewCipher(key)
	if err := errors.Join(secretErr, keyErr, nonceErr, blockErr); err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	header := binary.BigEndian.AppendUint32(slices.Clone(salt), maxBodyBytes)
	header = append(append(header, publicKeyBytes), senderPublic...)
	return gcm.Seal(header, nonce, slices.Concat(notification, []byte{lastRecordMark}), nil), nil
}
