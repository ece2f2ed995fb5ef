package config

import (
	"crypto/subtle"
	"fmt"
	"os"
	"strings"

	"golang.org/x/text/unicode/norm"

	"gopush/internal/base/charset"
)

// Secret is a string that prints as ***, or as "" if it is empty.
type Secret string

// masked replaces secrets in output.
const masked = "***"

// String returns the secret masked.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return masked
}

// GoString masks the secret for %#v.
func (s Secret) GoString() string { return `"` + s.String() + `"` }

// MarshalText implements encoding.TextMarshaler; the secret is masked.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// readSecrets reads the secrets that are configured as files. Passwords for other programs are not
// trimmed, because invisible characters, such as a trailing space, may be part of them.
func (f *Flags) readSecrets(l *loader) {
	c := &f.Config
	_, c.SentinelPassword = l.readSecret("redis.sentinel_password", c.SentinelPassword, c.SentinelPassFile)
	_, c.RedisPassword = l.readSecret("redis.password", c.RedisPassword, c.RedisPasswordFile)
	c.readRedisURL(l)
	c.readPostgresSecrets(l)
	_, c.JWTSecret = l.readSecret("jwt.hmac_secret", c.JWTSecret, c.JWTSecretFile)
	if !isBlank(c.JWTOldSecretFile) {
		_, c.JWTOldSecret = l.readSecret("jwt.old_hmac_secret", c.JWTOldSecret, c.JWTOldSecretFile)
	}
	_, c.SubJWTSecret = l.readSecret("subscription_jwt.hmac_secret", c.SubJWTSecret, c.SubJWTSecretFile)
	_, c.RegistryPassword = l.readSecret("cluster.registry_password", c.RegistryPassword, c.RegistryPasswordFile)
	c.ClusterOldSecret = l.readClusterSecret("cluster.old_secret", c.ClusterOldSecret, c.ClusterOldSecretFile)
	c.ClusterSecret = l.readClusterSecret("cluster.secret", c.ClusterSecret, c.ClusterSecretFile)
	_, c.HookSecret = l.readSecret("hooks.secret", c.HookSecret, c.HookSecretFile)
	c.readWebhookSecrets(l)
	c.readWebPushKey(l)
	c.readPusherSecrets(l)
	c.readPhoneKeys(l)
}

// readClusterSecret reads and normalizes a secret of the cluster, so that all nodes get the same
// bytes. It trims invisible characters, and composes letters that macOS writes in two parts (ü as u
// and ¨). A secret that would become too short stays unchanged.
func (l *loader) readClusterSecret(name string, given Secret, file string) Secret {
	raw, text := l.readSecret(name, given, file)
	if visible := Secret(norm.NFC.String(charset.Trim(string(text)))); len(visible) >= minClusterSecret {
		return visible
	}
	return raw
}

// readSecret returns the secret of the named setting. The secret is either given directly, or read
// from the file that the corresponding _file setting names. The first result has the original
// bytes, and the second has them decoded to UTF-8.
func (l *loader) readSecret(name string, given Secret, file string) (raw, text Secret) {
	if file == "" {
		return given, given
	}
	raw, text, err := readSecretFile(file)
	switch {
	case given != "" && subtle.ConstantTimeCompare([]byte(given), []byte(text)) == 0:
		l.add(Mistake{Setting: name, Text: "is given, and so is " + name + "_file: leave one out"})
	case err != nil:
		l.add(Mistake{Setting: name, From: name + "_file", Text: err.Error()})
	}
	return raw, text
}

// readSecretFile reads a one-line secret and removes the line end. The first result has the
// original bytes, and the second has them decoded to UTF-8. Errors do not contain the secret.
func readSecretFile(file string) (raw, text Secret, err error) {
	b, decoded, err := readRawAndText(file)
	if err != nil {
		return "", "", err
	}
	line := strings.TrimRight(string(decoded), "\r\n")
	if first, rest, ok := strings.Cut(line, "\n"); ok && strings.TrimSpace(first) != "" && strings.TrimSpace(rest) == "" {
		// An editor has left indented empty lines after the secret.
		line = strings.TrimRight(first, "\r")
		b = []byte(line)
	}
	if line == "" {
		return "", "", fmt.Errorf("%s must hold one line, the secret", file)
	}
	if strings.ContainsAny(line, "\r\n") && strings.ContainsRune(line, 0) {
		return "", "", fmt.Errorf("%s must hold one line, the secret; %s", file, charset.HasNUL)
	}
	if strings.ContainsAny(line, "\r\n") {
		return "", "", fmt.Errorf("%s must hold one line, the secret; if openssl has wrapped a long secret, join its lines", file)
	}
	return Secret(strings.TrimRight(string(b), "\r\n")), Secret(line), nil
}

// isBlank reports whether file can be read and contains nothing but white space.
func isBlank(file string) bool {
	_, text, err := readRawAndText(file)
	return err == nil && strings.TrimSpace(string(text)) == ""
}

// readRawAndText returns the content of a file with secrets, both unchanged and decoded to UTF-8
// without a byte-order mark. If the content is not text, both results are the same, because a
// secret may consist of any bytes.
func readRawAndText(file string) (raw, text []byte, err error) {
	raw, err = os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	if text, err = charset.Decode(raw); err != nil {
		text = raw
	}
	return raw, text, nil
}
