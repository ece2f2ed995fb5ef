package config

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"gopush/internal/base/charset"
	"gopush/internal/base/pemtext"
)

// WebPushKey returns the key in webpush.private_key, or nil if the setting is empty or invalid.
func (c *Config) WebPushKey() *ecdsa.PrivateKey {
	key, _ := parseVAPIDKey(string(c.WebPushPrivateKey)) // checkWebPush reports the error.
	return key
}

// readWebPushKey reads webpush.private_key_file. Unlike other secrets, the key may have several
// lines.
func (c *Config) readWebPushKey(l *loader) {
	const name = "webpush.private_key"
	if c.WebPushPrivateKeyFile == "" {
		return
	}
	_, text, err := readRawAndText(c.WebPushPrivateKeyFile)
	switch {
	case c.WebPushPrivateKey != "":
		l.add(Mistake{Setting: name, Text: "is given, and so is " + name + "_file: leave one out"})
	case err != nil:
		l.add(Mistake{Setting: name, From: name + "_file", Text: err.Error()})
	case len(text) == 0:
		l.add(Mistake{Setting: name, From: name + "_file", Text: c.WebPushPrivateKeyFile + " is empty"})
	default:
		c.WebPushPrivateKey = Secret(text)
	}
}

var (
	// vapidMember matches the private key in a JWK, and in the JSON, the text and the environment
	// files that Web Push libraries write.
	vapidMember = regexp.MustCompile(`(?i)(?:"d"|private[ _-]?key["']?)\s*(?:=>|[:=])\s*["']?([a-z0-9+/_-]{40,})`)
	vapidCurve  = regexp.MustCompile(`"(crv|kty)"\s*:\s*"([^"]*)"`)
	vapidPublic = regexp.MustCompile(`(?i)public[ _-]?key|"x"\s*:|BEGIN CERTIFICATE`)

	errVAPIDPublic = errors.New("is a public key, but the private key is needed")
	errVAPIDCurve  = errors.New("is not a key of the curve P-256 (prime256v1), which Web Push requires")
	errVAPIDForm   = errors.New("must be a private P-256 key: 43 characters of base64url, PEM, a JWK, or the output of web-push generate-vapid-keys")
)

// parseVAPIDKey parses a private key in the forms in which Web Push libraries and openssl write it.
// Errors do not contain the key.
func parseVAPIDKey(text string) (*ecdsa.PrivateKey, error) {
	if strings.HasPrefix(text, "\x30") { // DER begins with this byte, but so may base64.
		if key, err := parseVAPIDDER([]byte(text)); !errors.Is(err, errVAPIDForm) {
			return key, err
		}
	}
	// Environment variables and JSON have escaped line breaks, and PHP escapes slashes.
	text = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\/`, "/").Replace(text)
	for _, member := range vapidCurve.FindAllStringSubmatch(text, -1) {
		if member[2] != "EC" && member[2] != "P-256" {
			return nil, errVAPIDCurve
		}
	}
	switch der, member := privateKeyInPEM(text), vapidMember.FindStringSubmatch(text); {
	case strings.Contains(text, "BEGIN RSA"):
		return nil, errVAPIDCurve
	case der != nil:
		return parseVAPIDDER(der)
	case member != nil:
		return parseVAPIDBytes(decodeKeyText(member[1]))
	case strings.Contains(text, "ENCRYPTED"):
		return nil, errors.New("is encrypted; remove the passphrase with: openssl pkey -in FILE")
	case vapidPublic.MatchString(text):
		return nil, errVAPIDPublic
	}
	return parseVAPIDBytes(decodeKeyText(strings.Trim(charset.Trim(text), `"'`)))
}

// privateKeyInPEM returns the DER of the first private key in text that has no passphrase, or nil.
func privateKeyInPEM(text string) []byte {
	blocks, _ := pemtext.Decode(text)
	for _, block := range blocks {
		isEncrypted := strings.Contains(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != ""
		if strings.HasSuffix(block.Type, "PRIVATE KEY") && !isEncrypted {
			return block.Bytes
		}
	}
	return nil
}

const scalarBytes = 32

// decodeKeyText decodes a scalar in hexadecimal, or any kind of base64. It ignores white space, and
// returns nil if the text is invalid.
func decodeKeyText(text string) []byte {
	text = strings.Join(strings.Fields(text), "")
	if b, err := hex.DecodeString(text); err == nil && len(b) == scalarBytes {
		return b
	}
	b, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(text, "=")))
	if err != nil {
		return nil
	}
	return b
}

// parseVAPIDBytes parses a scalar or DER.
func parseVAPIDBytes(b []byte) (*ecdsa.PrivateKey, error) {
	switch size := len(b); {
	// Some libraries drop a leading zero byte, and Java may add one. A shorter key is far more
	// likely to have been cut off than to have begun with two zero bytes.
	case size == scalarBytes, size == scalarBytes-1, size == scalarBytes+1 && b[0] == 0:
		key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), new(big.Int).SetBytes(b).FillBytes(make([]byte, scalarBytes)))
		if err != nil {
			return nil, errVAPIDForm
		}
		return key, nil
	case size == 1+2*scalarBytes && b[0] == 4:
		return nil, errVAPIDPublic
	case size > 0 && size < scalarBytes:
		return nil, fmt.Errorf("has only %d of the %d bytes of a private P-256 key, and may have been cut off", size, scalarBytes)
	}
	return parseVAPIDDER(b)
}

// parseVAPIDDER parses a key in the format SEC 1 or PKCS #8.
func parseVAPIDDER(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		parsed, err = x509.ParseECPrivateKey(der)
	}
	if err != nil {
		if _, err := x509.ParsePKIXPublicKey(der); err == nil {
			return nil, errVAPIDPublic
		}
		return nil, errVAPIDForm
	}
	key, isEC := parsed.(*ecdsa.PrivateKey)
	if !isEC || key.Curve != elliptic.P256() {
		return nil, errVAPIDCurve
	}
	if _, err := key.Bytes(); err != nil { // The parsers accept the scalar 0.
		return nil, errVAPIDForm
	}
	return key, nil
}
